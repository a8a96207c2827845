//! Which saved objects a restore creates, in which order, and without which fields. Pure.

mod document;
mod references;

use std::collections::BTreeSet;

use serde_json::{Value, json};
pub use skep_api::marks::AUTHOR;
use skep_api::{
    BackupSchedule, CustomResourceDefinition, Exposure, FromValue, Service, rollout::CONFIG_VERSIONS,
    well_known,
};

use self::document::{group, has_ended, is_deleting, key, name, owners, text};
pub use self::document::{own_kind, remove};

/// Kinds that describe machines, a moment, or data that the backup lacks.
const TRANSIENT: [&str; 14] = [
    "CSINode",
    "CSIStorageCapacity",
    "CertificateSigningRequest",
    "Event",
    "IPAddress",
    "Image",
    "Lease",
    "Node",
    "ResourceSlice",
    "ServiceCIDR",
    "Upgrade",
    "VolumeAttachment",
    "VolumeSnapshot",
    "VolumeSnapshotContent",
];

/// The field manager of a restored object until it has its own ones back, by this run or a repeated one.
pub const MANAGER: &str = "skep-restore";

/// Stated as [`AUTHOR`]: the content is not the writer's own.
pub const UNKNOWN_AUTHOR: &str = "";
/// Stated as [`AUTHOR`] in an update: all of the content is the writer's own now.
pub const OWN_AUTHOR: &str = "writer";

/// The types of the Secrets that have an [`AUTHOR`].
const RECORD_TYPES: [&str; 3] = ["helm.sh/release.v1", "skep.io/release", "skep.io/values"];

/// Kinds whose controller creates them again.
const DERIVED: [&str; 3] = ["EndpointSlice", "Job", "Pod"];

/// The earlier templates of a workload, which a paused or stuck rollout still runs. They are created just before their owner, which
/// adopts them, and only with it.
pub const REVISIONS: [&str; 2] = ["ControllerRevision", "ReplicaSet"];

/// Kinds that others need and that start no pods, in the order of creation.
const FIRST: [&str; 13] = [
    "Namespace",
    "CustomResourceDefinition",
    "StorageClass",
    "VolumeAttributesClass",
    "PriorityClass",
    "RuntimeClass",
    "WorkloadTier",
    "AddressPool",
    "ServiceAccount",
    "Secret",
    "ConfigMap",
    "PersistentVolume",
    "PersistentVolumeClaim",
];

/// In the order of creation, stands for the bindings of policies that mutate only pods.
const POD_MUTATION: &str = "pod mutation";

/// Kinds that have to be there when controllers create pods. Saved pods have been mutated already, and so precede the bindings.
const BEFORE_CONTROLLERS: [&str; 13] = [
    "Service",
    "ClusterNetworkPolicy",
    "NetworkAttachmentDefinition",
    "NetworkPolicy",
    "EgressPolicy",
    "LimitRange",
    "ClusterRole",
    "ClusterRoleBinding",
    "Role",
    "RoleBinding",
    "Pod",
    "MutatingAdmissionPolicy",
    POD_MUTATION,
];

/// Kinds that could refuse the others, or depend on pods that do not run yet.
const LAST: [&str; 6] = [
    "ResourceQuota",
    "MutatingAdmissionPolicyBinding",
    "ValidatingAdmissionPolicyBinding",
    "APIService",
    "MutatingWebhookConfiguration",
    "ValidatingWebhookConfiguration",
];

/// When an object is created. Each stage is complete before the next begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Stage {
    /// Before the data is written.
    Prerequisites,
    /// With all kinds that have no other stage.
    Workloads,
    /// Custom objects, whose operators act at once on the other objects that they find or miss.
    Custom,
    /// One with a source pulls at once, and may change or prune the others.
    Applications,
    /// Quotas, policies and webhooks, which could refuse the writes of the restore.
    Guards,
}

/// An object to create.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Restored<'a> {
    /// Without status, owners, field managers, and what the new cluster assigns.
    pub document: Value,
    /// As the backup has it.
    pub saved: &'a Value,
    /// True for the binding of a policy that mutates only pods.
    mutates_pods: bool,
}

impl Restored<'_> {
    /// An object that the backup lacks.
    pub fn unsaved(document: Value) -> Self {
        Self {
            document,
            saved: &Value::Null,
            mutates_pods: false,
        }
    }

    /// Its uid in the old cluster.
    pub fn uid(&self) -> &str {
        text(&self.saved["metadata"]["uid"])
    }

    /// Its owner references there; they are added once the owners have their new uids.
    pub fn owners(&self) -> impl Iterator<Item = &Value> {
        owners(self.saved)
    }

    /// See [`own_kind`].
    pub fn kind(&self) -> &str {
        own_kind(&self.document)
    }

    /// A plan is sorted by it.
    pub fn stage(&self) -> Stage {
        match self.step() {
            kind if FIRST.contains(&kind) => Stage::Prerequisites,
            kind if LAST.contains(&kind) => Stage::Guards,
            "Application" => Stage::Applications,
            kind if self.is_custom() && !BEFORE_CONTROLLERS.contains(&kind) => Stage::Custom,
            _ => Stage::Workloads,
        }
    }

    /// True unless its kind is built in.
    pub fn is_custom(&self) -> bool {
        skep_api::Object::kind_of(&self.document).is_err()
    }

    /// Completes a new document, if it or its owners come back with their `uids`. Such an object also keeps the fields by which its
    /// operator knows what it has done.
    pub fn keep_identities(&self, document: &mut Value, uids: &BTreeSet<String>) {
        let is_kept = |owner: &&Value| owner["uid"].as_str().is_some_and(|uid| uids.contains(uid));
        let owners = Vec::from_iter(self.owners().filter(is_kept).cloned());
        if !owners.is_empty() {
            document["metadata"]["ownerReferences"] = owners.into();
        }
        if !uids.contains(self.uid()) {
            return;
        }
        for field in ["uid", "generation"] {
            if let Some(value) = self.saved["metadata"].get(field) {
                document["metadata"][field] = value.clone();
            }
        }
        if let Some(status) = self.saved.get("status") {
            document["status"] = status.clone();
        }
    }

    /// Its entry in the order of creation.
    fn step(&self) -> &str {
        if self.mutates_pods {
            POD_MUTATION
        } else {
            self.kind()
        }
    }

    /// True for a Job that has ended. It is created suspended and then given its status, so that it does not run again.
    pub fn is_finished_job(&self) -> bool {
        let mut conditions = self.saved["status"]["conditions"]
            .as_array()
            .into_iter()
            .flatten();
        self.kind() == "Job"
            && conditions
                .any(|one| ["Complete", "Failed"].contains(&text(&one["type"])) && one["status"] == "True")
    }
}

/// The objects of one namespace with the definitions and classes that they name, or else all. The volumes in `renewed` are left out:
/// their claims get new ones. A namespace or definition that was being deleted counts as gone, with all its objects.
pub fn plan<'a>(saved: &'a [Value], namespace: Option<&str>, renewed: &BTreeSet<&str>) -> Vec<Restored<'a>> {
    let is_inside = |object: &Value| namespace.is_none_or(|name| object["metadata"]["namespace"] == name);
    let inside = || saved.iter().filter(|object| is_inside(object));
    let used: BTreeSet<(&str, &str)> = inside()
        .map(|object| (group(object), text(&object["kind"])))
        .collect();
    let classes: BTreeSet<(&str, &str)> = inside().flat_map(references::classes).collect();
    let is_needed = |object: &Value| match own_kind(object) {
        "Namespace" => Some(name(object)) == namespace,
        "CustomResourceDefinition" => used.contains(&defined_kind(object)),
        "PersistentVolume" => object["spec"]["claimRef"]["namespace"].as_str() == namespace,
        kind => classes.contains(&(kind, name(object))),
    };
    let index = Index::of(saved, renewed);
    let wanted = saved
        .iter()
        .filter(|object| (is_inside(object) || is_needed(object)) && index.lasts(object));
    let mut plan = Vec::from_iter(wanted.map(|object| index.restored(object)));
    for class in plan
        .iter_mut()
        .filter(|object| namespace.is_some() && object.kind().ends_with("Class"))
    {
        // One namespace does not choose the defaults of a cluster.
        remove(
            &mut class.document,
            "/metadata/annotations",
            &[skep_api::StorageClass::IS_DEFAULT],
        );
        remove(&mut class.document, "", &["globalDefault"]);
    }
    // An owner follows its dependents, among custom objects too.
    plan.sort_by_key(|object| {
        (
            object.stage(),
            rank(object.step()),
            object.is_custom() && object.owners().next().is_none(),
        )
    });
    plan
}

/// True for the objects in a namespace, for the volumes of its claims, and for the namespace itself.
pub fn belongs_to(object: &Value, namespace: &str) -> bool {
    match own_kind(object) {
        "Namespace" => name(object) == namespace,
        "PersistentVolume" => object["spec"]["claimRef"]["namespace"] == namespace,
        _ => key(object).0 == namespace,
    }
}

/// The namespaces that were being deleted.
pub fn deleted_namespaces(saved: &[Value]) -> BTreeSet<&str> {
    let is_deleted = |object: &&Value| own_kind(object) == "Namespace" && is_deleting(object);
    saved.iter().filter(is_deleted).map(name).collect()
}

/// Undoes the deletion of a namespace, and of the objects that were left in it.
pub fn undelete(saved: &mut [Value], namespace: &str) {
    for object in saved {
        if key(object).0 == namespace || own_kind(object) == "Namespace" && name(object) == namespace {
            remove(object, "/metadata", &["deletionTimestamp"]);
        }
    }
}

/// The group and kind that a CustomResourceDefinition defines.
fn defined_kind(definition: &Value) -> (&str, &str) {
    let spec = &definition["spec"];
    (text(&spec["group"]), text(&spec["names"]["kind"]))
}

fn defines_built_in(definition: &Value) -> bool {
    let (group, kind) = defined_kind(definition);
    let plural = text(&definition["spec"]["names"]["plural"]);
    CustomResourceDefinition::built_in_named(group, kind, plural).is_some()
}

/// Facts about other objects that decide on one.
struct Index<'a> {
    /// Names of the volumes that are provisioned anew.
    renewed: &'a BTreeSet<&'a str>,
    /// Namespaces and names of the Services whose Endpoints a controller writes.
    selecting: BTreeSet<(&'a str, &'a str)>,
    /// Namespaces and names of the claims that pods go on with, also after their deletion.
    mounted: BTreeSet<(&'a str, &'a str)>,
    pod_policies: BTreeSet<&'a str>,
    deleted_namespaces: BTreeSet<&'a str>,
    /// Groups and kinds whose definition was being deleted.
    deleted_kinds: BTreeSet<(&'a str, &'a str)>,
}

impl<'a> Index<'a> {
    fn of(saved: &'a [Value], renewed: &'a BTreeSet<&'a str>) -> Self {
        let of_kind = |kind| saved.iter().filter(move |object| own_kind(object) == kind);
        let selecting = of_kind("Service").filter(|service| service["spec"]["selector"].is_object());
        let goes_on =
            |pod: &&Value| !is_deleting(pod) && pod["spec"]["nodeName"].is_string() && !has_ended(pod);
        let mounted = of_kind("Pod").filter(goes_on).flat_map(|pod| {
            let volumes = pod["spec"]["volumes"].as_array().into_iter().flatten();
            volumes.map(|volume| (key(pod).0, text(&volume["persistentVolumeClaim"]["claimName"])))
        });
        // The objects of a built-in kind outlive a definition of it.
        let deleted_kinds = of_kind("CustomResourceDefinition")
            .filter(|definition| is_deleting(definition) && !defines_built_in(definition))
            .map(defined_kind);
        Self {
            deleted_namespaces: deleted_namespaces(saved),
            deleted_kinds: deleted_kinds.collect(),
            mounted: mounted.collect(),
            pod_policies: references::pod_policies(saved).collect(),
            renewed,
            selecting: selecting.map(key).collect(),
        }
    }

    fn lasts(&self, object: &Value) -> bool {
        let kind = own_kind(object);
        let controller = owners(object).find(|owner| owner["controller"] == true);
        let is_left_out = match kind {
            _ if self.deleted_namespaces.contains(key(object).0) => true,
            _ if self
                .deleted_kinds
                .contains(&(group(object), text(&object["kind"]))) =>
            {
                true
            }
            "PersistentVolumeClaim" if self.mounted.contains(&key(object)) => false,
            _ if TRANSIENT.contains(&kind) || is_deleting(object) => true,
            _ if DERIVED.contains(&kind) && controller.is_some() => true,
            // The object would run again.
            "Pod" => has_ended(object),
            "PersistentVolume" => self.renewed.contains(name(object)),
            "PersistentVolumeClaim" => controller.is_some_and(|owner| owner["kind"] == "Pod"),
            "Endpoints" => self.selecting.contains(&key(object)),
            "ConfigMap" => name(object) == well_known::ROOT_CA,
            _ => false,
        };
        !is_left_out
    }

    fn restored<'s>(&self, saved: &'s Value) -> Restored<'s> {
        let mut document = saved.clone();
        remove(&mut document, "", &["status"]);
        if let Some(meta) = document["metadata"].as_object_mut() {
            let kept = ["name", "namespace", "labels", "annotations", "finalizers"];
            meta.retain(|field, value| kept.contains(&field.as_str()) && !value.is_null());
        }
        forget_assignments(
            &mut document,
            self.renewed.contains(text(&saved["spec"]["volumeName"])),
        );
        let is_record = match own_kind(saved) {
            "Secret" => RECORD_TYPES.contains(&text(&saved["type"])),
            kind => {
                kind == "Application"
                    && ["releases", "objects", "charts"]
                        .iter()
                        .any(|list| saved["spec"][list].is_array())
            }
        };
        // Or the record would pass for the work of the user who restores it.
        if is_record && saved["metadata"]["annotations"][AUTHOR].is_null() {
            document["metadata"]["annotations"][AUTHOR] = UNKNOWN_AUTHOR.into();
        }
        let policy = text(&saved["spec"]["policyName"]);
        let mut restored = Restored {
            document,
            saved,
            mutates_pods: own_kind(saved) == "MutatingAdmissionPolicyBinding"
                && self.pod_policies.contains(policy),
        };
        if restored.is_finished_job() {
            restored.document["spec"]["suspend"] = true.into();
        }
        let status = &saved["status"];
        if restored.kind() == "StatefulSet" && status["currentRevision"] != status["updateRevision"] {
            restored.document["metadata"]["annotations"][BackupSchedule::CURRENT_REVISION] =
                status["currentRevision"].clone();
        }
        if let Some(addresses) = pool_addresses(saved) {
            restored.document["metadata"]["annotations"][BackupSchedule::ADDRESSES] = json!(addresses);
        }
        restored
    }
}

/// The addresses that a Service has from an AddressPool, separated by commas.
pub fn pool_addresses(object: &Value) -> Option<String> {
    let service = Service::from_value(
        Some(object)
            .filter(|object| own_kind(object) == "Service")?
            .clone(),
    )
    .ok()?;
    let addresses = service
        .status
        .load_balancer
        .ingress
        .iter()
        .map(|one| one.ip.as_str());
    (service.exposure() == Some(Exposure::Pool)).then(|| Vec::from_iter(addresses).join(","))
}

/// Removes what the old cluster had chosen, and the new one chooses anew.
fn forget_assignments(document: &mut Value, gets_new_volume: bool) {
    const ANNOTATIONS: &str = "/metadata/annotations";
    match own_kind(document) {
        "Pod" => remove(document, "/spec", &["nodeName", "ephemeralContainers"]),
        // Restored ConfigMaps and Secrets have new uids, which would count as a change and replace the pods.
        "Deployment" | "StatefulSet" | "DaemonSet" => remove(document, ANNOTATIONS, &[CONFIG_VERSIONS]),
        "Job" if document["spec"]["manualSelector"] != true => {
            remove(document, "/spec", &["selector"]);
            remove(document, "/metadata/labels", &well_known::OF_JOB);
            remove(document, "/spec/template/metadata/labels", &well_known::OF_JOB);
        }
        "PersistentVolume" if document["spec"]["claimRef"].is_object() => {
            remove(document, "/spec/claimRef", &["uid", "resourceVersion"]);
            // The cluster may be a trial, whose provisioner is not to erase a volume of the one that goes on.
            document["spec"]["persistentVolumeReclaimPolicy"] = "Retain".into();
        }
        "PersistentVolumeClaim" if gets_new_volume => {
            remove(
                document,
                "/spec",
                &["volumeName", "dataSource", "dataSourceRef", "selector"],
            );
            remove(
                document,
                ANNOTATIONS,
                &[
                    well_known::ABANDONED_VOLUME,
                    well_known::MOVING_FROM,
                    well_known::SELECTED_NODE,
                    // A provisioner would make an empty disk for it.
                    "volume.kubernetes.io/storage-provisioner",
                    "volume.beta.kubernetes.io/storage-provisioner",
                ],
            );
        }
        "Secret" if document["type"] == "kubernetes.io/service-account-token" => {
            remove(document, "", &["data"]);
            remove(document, ANNOTATIONS, &["kubernetes.io/service-account.uid"]);
        }
        // The cluster may be a trial, and is not to write to the repository of the one that goes on.
        "BackupSchedule" => {
            document["spec"]["suspend"] = true.into();
            remove(document, ANNOTATIONS, &[BackupSchedule::REQUEST]);
        }
        _ => {}
    }
}

fn rank(kind: &str) -> usize {
    let order = || {
        FIRST
            .iter()
            .chain(&BEFORE_CONTROLLERS)
            .chain(&REVISIONS)
            .chain(&["*", "Application"])
            .chain(&LAST)
    };
    let position = |kind: &str| order().position(|one| *one == kind);
    position(kind).or(position("*")).unwrap_or_default()
}

#[cfg(test)]
mod tests;
