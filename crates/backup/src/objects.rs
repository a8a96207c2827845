//! Which saved objects a restore creates, in which order, and without which fields. Pure.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};
use skep_api::{BackupSchedule, ObjectKey, well_known};

/// Kinds that describe machines, a moment, or data that the backup lacks.
const TRANSIENT: [&str; 13] = [
    "CSINode",
    "CSIStorageCapacity",
    "CertificateSigningRequest",
    "Event",
    "IPAddress",
    "Image",
    "Lease",
    "Node",
    "ServiceCIDR",
    "Upgrade",
    "VolumeAttachment",
    "VolumeSnapshot",
    "VolumeSnapshotContent",
];

/// Kinds whose controller creates them again.
const DERIVED: [&str; 5] = ["ControllerRevision", "EndpointSlice", "Job", "Pod", "ReplicaSet"];

/// Kinds that others need, in the order of creation.
const FIRST: [&str; 11] = [
    "Namespace",
    "CustomResourceDefinition",
    "StorageClass",
    "PriorityClass",
    "RuntimeClass",
    "WorkloadTier",
    "ServiceAccount",
    "Secret",
    "ConfigMap",
    "PersistentVolume",
    "PersistentVolumeClaim",
];

/// Kinds that could refuse the others, or depend on pods that do not run yet.
const LAST: [&str; 5] = [
    "ResourceQuota",
    "ValidatingAdmissionPolicyBinding",
    "APIService",
    "MutatingWebhookConfiguration",
    "ValidatingWebhookConfiguration",
];

/// An object to create.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Restored {
    /// Without status, owners, and what the old cluster had assigned.
    pub document: Value,
    /// Its uid in the old cluster.
    pub uid: String,
    /// Its owner references there; they are added once the owners have their new uids.
    pub owners: Vec<Value>,
    /// For a claim that gets a new volume with its saved data: the node of the old one; empty if a CSI driver had it.
    pub volume_node: Option<String>,
}

/// The objects of one namespace with the definitions of their kinds, or else all. The claims of CSI drivers get their old volumes back,
/// except those that are to be `refilled` from the backup.
pub fn plan(saved: &[Value], namespace: Option<&str>, refilled: &BTreeSet<ObjectKey>) -> Vec<Restored> {
    let is_inside = |object: &Value| namespace.is_none_or(|name| object["metadata"]["namespace"] == name);
    let inside = || saved.iter().filter(|object| is_inside(object));
    let used: BTreeSet<(&str, &str)> = inside()
        .map(|object| (group(object), text(&object["kind"])))
        .collect();
    let is_needed = |object: &Value| match own_kind(object) {
        "Namespace" => Some(name(object)) == namespace,
        "CustomResourceDefinition" => used.contains(&(
            text(&object["spec"]["group"]),
            text(&object["spec"]["names"]["kind"]),
        )),
        "PersistentVolume" => object["spec"]["claimRef"]["namespace"].as_str() == namespace,
        _ => false,
    };
    let index = Index::of(saved, refilled);
    let wanted = saved
        .iter()
        .filter(|object| (is_inside(object) || is_needed(object)) && index.lasts(object));
    let mut plan = Vec::from_iter(wanted.map(|object| index.restored(object)));
    plan.sort_by_key(|object| rank(own_kind(&object.document)));
    plan
}

/// Facts about other objects that decide on one.
struct Index<'a> {
    /// Names and nodes of the volumes that are provisioned anew.
    managed: BTreeMap<&'a str, &'a str>,
    /// Namespaces and names of the Services whose Endpoints a controller writes.
    selecting: BTreeSet<(&'a str, &'a str)>,
    /// Namespaces and names of the claims that pods go on with, also after their deletion.
    mounted: BTreeSet<(&'a str, &'a str)>,
}

impl<'a> Index<'a> {
    fn of(saved: &'a [Value], refilled: &BTreeSet<ObjectKey>) -> Self {
        let of_kind = |kind| saved.iter().filter(move |object| own_kind(object) == kind);
        let managed = of_kind("PersistentVolume").filter_map(|volume| {
            let claim = &volume["spec"]["claimRef"];
            let is_refilled = volume["spec"]["csi"].is_object()
                && refilled.contains(&ObjectKey::new(text(&claim["namespace"]), text(&claim["name"])));
            let first = volume["metadata"]["annotations"][well_known::VOLUME_NODE]
                .as_str()
                .or(is_refilled.then_some(""))?;
            Some((
                name(volume),
                volume["status"]["replication"]["primary"]
                    .as_str()
                    .unwrap_or(first),
            ))
        });
        let selecting = of_kind("Service").filter(|service| service["spec"]["selector"].is_object());
        let goes_on = |pod: &&Value| {
            pod["metadata"]["deletionTimestamp"].is_null()
                && pod["spec"]["nodeName"].is_string()
                && !has_ended(pod)
        };
        let mounted = of_kind("Pod").filter(goes_on).flat_map(|pod| {
            let volumes = pod["spec"]["volumes"].as_array().into_iter().flatten();
            volumes.map(|volume| (key(pod).0, text(&volume["persistentVolumeClaim"]["claimName"])))
        });
        Self {
            mounted: mounted.collect(),
            managed: managed.collect(),
            selecting: selecting.map(key).collect(),
        }
    }

    fn lasts(&self, object: &Value) -> bool {
        let (kind, meta) = (own_kind(object), &object["metadata"]);
        let controller = owners(object).find(|owner| owner["controller"] == true);
        let mut conditions = object["status"]["conditions"].as_array().into_iter().flatten();
        let is_left_out = match kind {
            "PersistentVolumeClaim" if self.mounted.contains(&key(object)) => false,
            _ if TRANSIENT.contains(&kind) || !meta["deletionTimestamp"].is_null() => true,
            _ if DERIVED.contains(&kind) && controller.is_some() => true,
            // They would run again.
            "Job" => conditions
                .any(|one| ["Complete", "Failed"].contains(&text(&one["type"])) && one["status"] == "True"),
            "Pod" => has_ended(object),
            "PersistentVolume" => self.managed.contains_key(name(object)),
            "PersistentVolumeClaim" => controller.is_some_and(|owner| owner["kind"] == "Pod"),
            "Endpoints" => self.selecting.contains(&key(object)),
            "ConfigMap" => name(object) == well_known::ROOT_CA,
            _ => false,
        };
        !is_left_out
    }

    fn restored(&self, object: &Value) -> Restored {
        let (mut document, meta) = (object.clone(), &object["metadata"]);
        remove(&mut document, &["status"]);
        document["metadata"] = json!({
            "name": meta["name"], "namespace": meta["namespace"], "labels": meta["labels"], "annotations": meta["annotations"],
        });
        let volume_node = match own_kind(object) {
            "PersistentVolumeClaim" => self.managed.get(text(&object["spec"]["volumeName"])),
            _ => None,
        };
        forget_assignments(&mut document, volume_node.is_some());
        if let Some(meta) = document["metadata"].as_object_mut() {
            meta.retain(|_, value| !value.is_null());
        }
        Restored {
            document,
            uid: text(&meta["uid"]).to_owned(),
            owners: owners(object).cloned().collect(),
            volume_node: volume_node.map(|node| (*node).to_owned()),
        }
    }
}

/// Removes what the old cluster had chosen, and the new one chooses anew.
fn forget_assignments(document: &mut Value, had_own_volume: bool) {
    match own_kind(document) {
        "Service" if document["spec"]["clusterIP"] != "None" => {
            remove(&mut document["spec"], &["clusterIP", "clusterIPs"]);
        }
        "Pod" => remove(&mut document["spec"], &["nodeName", "ephemeralContainers"]),
        "Job" if document["spec"]["manualSelector"] != true => {
            remove(&mut document["spec"], &["selector"]);
            remove(&mut document["metadata"]["labels"], &well_known::OF_JOB);
            remove(
                &mut document["spec"]["template"]["metadata"]["labels"],
                &well_known::OF_JOB,
            );
        }
        "PersistentVolume" if document["spec"]["claimRef"].is_object() => {
            remove(&mut document["spec"]["claimRef"], &["uid", "resourceVersion"]);
            // The cluster may be a trial, whose provisioner is not to erase a volume of the one that goes on.
            document["spec"]["persistentVolumeReclaimPolicy"] = "Retain".into();
        }
        "PersistentVolumeClaim" if had_own_volume => {
            remove(
                &mut document["spec"],
                &["volumeName", "dataSource", "dataSourceRef", "selector"],
            );
            let annotations = &mut document["metadata"]["annotations"];
            remove(
                annotations,
                &[
                    well_known::ABANDONED_VOLUME,
                    well_known::MOVING_FROM,
                    well_known::SELECTED_NODE,
                ],
            );
            // Also if the backup lacks its data: nothing starts on an empty volume unless a person says so.
            annotations[well_known::FROM_BACKUP] = "true".into();
        }
        "Secret" if document["type"] == "kubernetes.io/service-account-token" => {
            remove(document, &["data"]);
            remove(
                &mut document["metadata"]["annotations"],
                &["kubernetes.io/service-account.uid"],
            );
        }
        // The cluster may be a trial, and is not to write to the repository of the one that goes on.
        "BackupSchedule" => {
            document["spec"]["suspend"] = true.into();
            remove(
                &mut document["metadata"]["annotations"],
                &[BackupSchedule::REQUEST],
            );
        }
        _ => {}
    }
}

fn has_ended(pod: &Value) -> bool {
    ["Succeeded", "Failed"].contains(&text(&pod["status"]["phase"]))
}

fn rank(kind: &str) -> usize {
    let position = |kinds: &[&str]| kinds.iter().position(|one| *one == kind);
    let last = position(&LAST).map(|index| FIRST.len() + 1 + index);
    position(&FIRST).or(last).unwrap_or(FIRST.len())
}

/// The kind; empty for one of another program, which may have the same name as one of Kubernetes or skep.
pub fn own_kind(object: &Value) -> &str {
    let group = group(object);
    let is_own = !group.contains('.') || group.ends_with(".k8s.io") || group == "skep.io";
    if is_own { text(&object["kind"]) } else { "" }
}

fn group(object: &Value) -> &str {
    text(&object["apiVersion"])
        .split_once('/')
        .map_or("", |(group, _)| group)
}

fn owners(object: &Value) -> impl Iterator<Item = &Value> {
    object["metadata"]["ownerReferences"]
        .as_array()
        .into_iter()
        .flatten()
}

fn key(object: &Value) -> (&str, &str) {
    (text(&object["metadata"]["namespace"]), name(object))
}

fn name(object: &Value) -> &str {
    text(&object["metadata"]["name"])
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn remove(value: &mut Value, names: &[&str]) {
    if let Some(fields) = value.as_object_mut() {
        fields.retain(|name, _| !names.contains(&name.as_str()));
    }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    fn object(api_version: &str, kind: &str, name: &str, mut rest: Value) -> Value {
        (rest["apiVersion"], rest["kind"]) = (api_version.into(), kind.into());
        let (namespace, name) = name
            .split_once('/')
            .map_or((None, name), |(namespace, name)| (Some(namespace), name));
        rest["metadata"]["namespace"] = json!(namespace);
        (rest["metadata"]["name"], rest["metadata"]["uid"]) = (name.into(), "old".into());
        rest
    }

    #[test]
    fn a_namespace_comes_back_without_what_its_cluster_had_made_or_chosen() {
        let owned = json!({"metadata": {"ownerReferences": [{"controller": true}]}});
        let saved = [
            object(
                "v1",
                "Service",
                "shop/web",
                json!({"spec": {"clusterIP": "10.96.0.7", "selector": {}}}),
            ),
            object("v1", "Service", "other/web", json!({})),
            object("v1", "Endpoints", "shop/web", json!({})),
            object("v1", "Pod", "shop/web-1", owned.clone()),
            object("example.com/v1", "Job", "shop/custom", owned),
            object(
                "batch/v1",
                "Job",
                "shop/done",
                json!({"status": {"conditions": [{"type": "Complete", "status": "True"}]}}),
            ),
            object(
                "v1",
                "PersistentVolumeClaim",
                "shop/data",
                json!({"spec": {"volumeName": "pvc-1"}}),
            ),
            object(
                "v1",
                "PersistentVolume",
                "pvc-1",
                json!({"metadata": {"annotations": {"skep.io/node": "a"}}, "spec": {"claimRef": {"namespace": "shop"}}}),
            ),
            object(
                "v1",
                "PersistentVolume",
                "nas",
                json!({"spec": {"claimRef": {"namespace": "shop", "uid": "1"}}}),
            ),
            object(
                "apiextensions.k8s.io/v1",
                "CustomResourceDefinition",
                "jobs.example.com",
                json!({"spec": {"group": "example.com", "names": {"kind": "Job"}}}),
            ),
            object("v1", "Namespace", "shop", json!({})),
            object(
                "v1",
                "PersistentVolumeClaim",
                "shop/cloud",
                json!({"spec": {"volumeName": "disk"}}),
            ),
            object(
                "v1",
                "PersistentVolume",
                "disk",
                json!({"spec": {"csi": {}, "claimRef": {"namespace": "shop", "name": "cloud"}}}),
            ),
        ];
        let lines = plan(&saved, Some("shop"), &[ObjectKey::new("shop", "cloud")].into())
            .into_iter()
            .map(|one| format!("{} {:?}\n", one.document, one.volume_node));
        expect![[r#"
            {"apiVersion":"v1","kind":"Namespace","metadata":{"name":"shop"}} None
            {"apiVersion":"apiextensions.k8s.io/v1","kind":"CustomResourceDefinition","metadata":{"name":"jobs.example.com"},"spec":{"group":"example.com","names":{"kind":"Job"}}} None
            {"apiVersion":"v1","kind":"PersistentVolume","metadata":{"name":"nas"},"spec":{"claimRef":{"namespace":"shop"},"persistentVolumeReclaimPolicy":"Retain"}} None
            {"apiVersion":"v1","kind":"PersistentVolumeClaim","metadata":{"annotations":{"skep.io/from-backup":"true"},"name":"data","namespace":"shop"},"spec":{}} Some("a")
            {"apiVersion":"v1","kind":"PersistentVolumeClaim","metadata":{"annotations":{"skep.io/from-backup":"true"},"name":"cloud","namespace":"shop"},"spec":{}} Some("")
            {"apiVersion":"v1","kind":"Service","metadata":{"name":"web","namespace":"shop"},"spec":{"selector":{}}} None
            {"apiVersion":"example.com/v1","kind":"Job","metadata":{"name":"custom","namespace":"shop"}} None
        "#]].assert_eq(&String::from_iter(lines));
    }
}
