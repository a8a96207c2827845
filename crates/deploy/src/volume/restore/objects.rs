//! Creates the objects of a restore, gives them back their owners and field managers, and compares them with the backup.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use anyhow::{Context as _, ensure};
use serde_json::{Value, json};
use skep_api::marks::LACKS_OWNERS;
use skep_api::{
    Ingress, Kind, ObjectKey, PersistentVolume, Resource, Service, ServiceType, VolumePhase,
    format::COUNTERPARTS_SINCE, stack::DIRECTORY,
};
use skep_client::{
    Context, Header, ResourceId, errors, live, reads,
    writes::{self, write_options},
};
use skep_deploy_plan::{
    Item,
    stack::{WORKLOADS, words},
};
use skep_proto::{Validation, WriteOptions};
use skep_volume_backup::{
    Source,
    objects::{MANAGER, REVISIONS, Restored, Stage, remove},
};

use super::{Options, Restore, RestoreCounts, deviations::warn_of_changes, passwords};
use crate::untyped::text;

/// Kinds with CEL. Expressions that were stored without a check of their types and cost come back as they were.
const WITH_EXPRESSIONS: [&str; 5] = [
    "CustomResourceDefinition",
    "MutatingAdmissionPolicy",
    "MutatingWebhookConfiguration",
    "ValidatingAdmissionPolicy",
    "ValidatingWebhookConfiguration",
];

/// Kinds of which a cluster creates objects by itself, and that people adjust.
const ADJUSTED: [&str; 7] = [
    "ClusterRole",
    "ClusterRoleBinding",
    "IngressClass",
    "Namespace",
    "PriorityClass",
    "ServiceAccount",
    "StorageClass",
];

/// Kinds that a restore changes on purpose, or that controllers rewrite.
const NOT_COMPARED: [&str; 6] = [
    "BackupSchedule",
    "Job",
    "PersistentVolume",
    "PersistentVolumeClaim",
    "Pod",
    "ReplicaSet",
];

const ADDRESS_TIMEOUT: Duration = Duration::from_secs(10);
const NAMES_MAX: usize = 10;

pub(super) struct Creator<'a> {
    restore: Restore<'a>,
    /// The new uids of the objects that are in the cluster, by their uids in the backup.
    uids: BTreeMap<String, Value>,
    /// The uids that come back with their objects, so that dependents can name them from the start.
    kept_uids: BTreeSet<String>,
    /// The objects that existed, and differ from the backup.
    differing: Vec<String>,
}

impl<'a> Creator<'a> {
    pub(super) fn new(restore: Restore<'a>, planned: &[Restored<'_>]) -> Self {
        let custom = planned
            .iter()
            .filter(|object| object.is_custom() && restore.format >= COUNTERPARTS_SINCE);
        Self {
            restore,
            kept_uids: custom.map(|object| object.uid().to_owned()).collect(),
            uids: BTreeMap::new(),
            differing: Vec::new(),
        }
    }

    /// Creates and completes the objects of one stage, and gives those of earlier stages their owners among them.
    pub(super) async fn run(&mut self, all: &[Restored<'_>], stage: Stage, done: &mut RestoreCounts) {
        let own = Vec::from_iter(all.iter().filter(|object| object.stage() == stage));
        self.create_all(&own, done).await;
        self.complete_all(all, stage, done).await;
    }

    /// An object that is refused is tried again after the others, which it may need.
    async fn create_all(&mut self, objects: &[&Restored<'_>], done: &mut RestoreCounts) {
        let ctx = self.restore.ctx;
        let by_uid = BTreeMap::from_iter(objects.iter().map(|object| (object.uid(), object)));
        let mut refused = Vec::new();
        for (index, object) in objects.iter().enumerate() {
            if index % 500 == 499 {
                ctx.note(format_args!(
                    "creating objects ({} of {})",
                    index + 1,
                    objects.len()
                ));
            }
            if REVISIONS.contains(&object.kind())
                && let Some(owner) = object.owners().find(|owner| owner["controller"] == true)
            {
                match owner["uid"].as_str().and_then(|uid| by_uid.get(uid)) {
                    Some(owner) if find(ctx, owner).await.is_none() => {}
                    _ => continue,
                }
            }
            if self.create(object, object.document.clone(), done).await.is_err() {
                refused.push(object);
            }
        }
        for object in refused {
            let mut document = object.document.clone();
            // Only now, so that it takes no address that another Service had.
            if object.kind() == "Service" && document["spec"]["clusterIP"] != "None" {
                remove(&mut document, "/spec", &["clusterIP", "clusterIPs"]);
            }
            let created = self.create(object, document, done).await;
            done.keep(
                ctx,
                created.map_err(|error| errors::after(format!("cannot create {}", title(object)), &error)),
            );
        }
    }

    /// Reads each object back, completes it, and reports its differences from the backup.
    async fn complete_all(&self, objects: &[Restored<'_>], stage: Stage, done: &mut RestoreCounts) {
        let ctx = self.restore.ctx;
        let planned = BTreeMap::from_iter(objects.iter().map(|object| (object.uid(), object.stage())));
        let is_due = |object: &Restored<'_>| {
            let of_owners = object
                .owners()
                .filter_map(|owner| planned.get(owner["uid"].as_str()?).copied());
            of_owners.fold(object.stage(), Stage::max) == stage
        };
        let deadline = tokio::time::Instant::now() + ADDRESS_TIMEOUT;
        for object in objects
            .iter()
            .filter(|object| is_due(object) && self.uids.contains_key(object.uid()))
        {
            match self.complete(object, &planned).await {
                // Their controllers delete them when they have ended, or are too many.
                Err(error)
                    if errors::is_not_found(&error)
                        && (["Job", "Pod"].contains(&object.kind())
                            || REVISIONS.contains(&object.kind())) => {}
                // An operator may clean up while its own object is missing.
                Err(error) if errors::is_not_found(&error) && self.awaits_operator(stage) => ctx.warn(format_args!(
                    "a program has deleted {} during the restore; if it does not come back, repeat the command",
                    title(object)
                )),
                Ok(Some(id)) => warn_of_changes(ctx, object, &id, &title(object), deadline).await,
                Ok(None) => {}
                Err(error) => done.fail(
                    ctx,
                    &errors::after(format!("cannot complete {}", title(object)), &error),
                ),
            }
        }
    }

    fn awaits_operator(&self, stage: Stage) -> bool {
        !self.kept_uids.is_empty() && stage <= Stage::Custom
    }

    pub(super) fn warn_of_differences(&self) {
        let count = self.differing.len();
        let names = self.differing[..count.min(NAMES_MAX)].join(", ");
        if count > 0 && self.restore.options.is_for_stack {
            self.restore.ctx.warn(format_args!("these have changed since the backup, and stay as they are (`skep stack rollback` goes back to earlier files): {names}"));
        } else if count > 0 {
            self.restore.ctx.warn(format_args!("{count} objects differ from the backup, and are left as they are (delete one to get it back): {names}"));
        }
    }

    async fn create(
        &mut self,
        object: &Restored<'_>,
        mut document: Value,
        done: &mut RestoreCounts,
    ) -> anyhow::Result<()> {
        let ctx = self.restore.ctx;
        let has_expressions = WITH_EXPRESSIONS.contains(&object.kind());
        let validation = if has_expressions {
            Validation::Ignore
        } else {
            Validation::Strict
        };
        let options = WriteOptions {
            field_manager: MANAGER.to_owned(),
            ..write_options(validation, false)
        };
        if object.owners().next().is_some() {
            document["metadata"]["annotations"][LACKS_OWNERS] = "true".into();
        }
        object.keep_identities(&mut document, &self.kept_uids);
        let counts = usize::from(!REVISIONS.contains(&object.kind()));
        let live = match writes::create(ctx, document, options).await {
            Ok(written) => {
                done.created += counts;
                written.object
            }
            // The server may refuse an object for its ports or a quota before it sees that it exists.
            Err(error) => {
                let live = find(ctx, object).await.ok_or(error)?;
                ensure!(
                    !Header::of(&live).is_deleting(),
                    "it is being deleted: repeat the command when it is gone"
                );
                self.reconcile(object, &live).await?;
                done.present += counts;
                live
            }
        };
        self.uids
            .insert(object.uid().to_owned(), live["metadata"]["uid"].clone());
        Ok(())
    }

    /// An object that exists stays as it is, unless it has only the cluster's defaults.
    async fn reconcile(&mut self, object: &Restored<'_>, live: &Value) -> anyhow::Result<()> {
        let Restore { ctx, options, .. } = self.restore;
        let id = id_of(object)?;
        let wanted = &object.document;
        let phase = |volume: &Value| {
            live::typed::<PersistentVolume>(volume.clone()).map(|volume| volume.status.phase)
        };
        let holder = |volume: &Value| claim(&volume["spec"]["claimRef"]);
        if object.kind() == "PersistentVolume"
            && phase(live)? == VolumePhase::Released
            && phase(object.saved)? == VolumePhase::Bound
            && holder(live) == holder(wanted)
        {
            // The volume has outlived its claim, and is bound to the restored one.
            live::merge(
                ctx,
                &id,
                "",
                json!({"spec": {"claimRef": {"uid": null, "resourceVersion": null}}}),
            )
            .await?;
        }
        let directory = |namespace: &Value| namespace["metadata"]["annotations"][DIRECTORY].clone();
        if directory(live) == directory(object.saved) && directory(live) != directory(wanted) {
            live::merge(
                ctx,
                &id,
                "",
                json!({"metadata": {"annotations": {DIRECTORY: directory(wanted)}}}),
            )
            .await?;
        }
        let was_edited = Header::of(object.saved).has_managers();
        let is_in_scope = options.only.is_none()
            && (options.namespace.is_none() || id.kind.namespaced() || object.kind() == "Namespace");
        let is_adjusted =
            ADJUSTED.contains(&object.kind()) && (was_edited || object.kind().ends_with("Class"));
        if is_in_scope
            && is_adjusted
            && Header::of(live).uid() != object.uid()
            && !Header::of(&reads::with_managed_fields(ctx, id.kind, live).await?).has_managers()
            && live::edit(ctx, &id, |live| {
                take_settings(live, wanted);
                Ok(())
            })
            .await
            .is_ok()
        {
            return self.restore_managers(object, &id).await;
        }
        if is_in_scope && passwords::was_generated_again(object.saved, live) {
            return passwords::restore(self.restore, object.saved, live).await;
        }
        if was_edited && !NOT_COMPARED.contains(&object.kind()) && differs(live, object.saved) {
            self.differing.extend(name_for(options, object));
        }
        Ok(())
    }

    /// Returns the id of an object that a restore has created, and that is complete only now.
    async fn complete(
        &self,
        object: &Restored<'_>,
        planned: &BTreeMap<&str, Stage>,
    ) -> anyhow::Result<Option<ResourceId>> {
        let ctx = self.restore.ctx;
        let id = id_of(object)?;
        let live = reads::with_managed_fields(ctx, id.kind, &object.document).await?;
        if Header::of(&live).annotation(LACKS_OWNERS).is_some() {
            live::merge(ctx, &id, "", self.owners_patch(object, planned)).await?;
        }
        let mut managers = live["metadata"]["managedFields"].as_array().into_iter().flatten();
        if !managers.any(|entry| entry["manager"] == MANAGER) {
            return Ok(None);
        }
        if object.is_finished_job() {
            live::merge(ctx, &id, "status", json!({"status": object.saved["status"]})).await?;
            live::merge(
                ctx,
                &id,
                "",
                json!({"spec": {"suspend": object.saved["spec"]["suspend"]}}),
            )
            .await?;
        }
        self.restore_managers(object, &id).await.map(|()| Some(id))
    }

    /// In a write of its own, as each write takes over the fields that it changes. One empty entry removes all.
    async fn restore_managers(&self, object: &Restored<'_>, id: &ResourceId) -> anyhow::Result<()> {
        let entries = object.saved["metadata"]
            .get("managedFields")
            .cloned()
            .unwrap_or_else(|| json!([{}]));
        live::merge(
            self.restore.ctx,
            id,
            "",
            json!({"metadata": {"managedFields": entries}}),
        )
        .await
        .map(drop)
    }

    /// While an owner has failed to come back, the object keeps its annotation.
    fn owners_patch(&self, object: &Restored<'_>, planned: &BTreeMap<&str, Stage>) -> Value {
        let mut owners = Vec::new();
        let mut patch = json!({"metadata": {"annotations": {LACKS_OWNERS: null}}});
        for owner in object.owners() {
            let old = owner["uid"].as_str().unwrap_or_default();
            if let Some(uid) = self.uids.get(old) {
                let mut owner = owner.clone();
                owner["uid"] = uid.clone();
                owners.push(owner);
            } else if planned.contains_key(old) {
                patch["metadata"]["annotations"][LACKS_OWNERS] = "true".into();
            }
        }
        if !owners.is_empty() {
            patch["metadata"]["ownerReferences"] = owners.into();
        }
        patch
    }
}

/// The cluster's object of the same name; `None` also if its kind is not defined yet.
pub(super) async fn find(ctx: &Context, object: &Restored<'_>) -> Option<Value> {
    reads::find(ctx, &id_of(object).ok()?).await.ok()?
}

/// `None` for an object that a user of Compose has no word for.
pub(super) fn name_for(options: &Options, object: &Restored<'_>) -> Option<String> {
    if !options.is_for_stack {
        return Some(title(object));
    }
    let item = Item::new(object.document.clone()).ok()?;
    let is_published = item
        .get::<Service>()
        .is_some_and(|service| service.spec.r#type != ServiceType::ClusterIP);
    (item.is_any(&WORKLOADS) || is_published || item.id.kind == Kind::Ingress).then(|| words::name_of(&item))
}

pub(super) fn title(object: &Restored<'_>) -> String {
    let header = Header::of(&object.document);
    format!(
        "{} {}",
        header.kind(),
        ObjectKey::new(header.namespace(), header.name())
    )
}

fn id_of(object: &Restored<'_>) -> anyhow::Result<ResourceId> {
    ResourceId::of_document(&object.document).context("its kind is unknown")
}

/// The fields that people write, apart from the metadata.
fn content(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    let fields = object.as_object().into_iter().flatten();
    fields.filter(|(name, _)| !["apiVersion", "metadata", "status"].contains(&name.as_str()))
}

/// Leaves out what a server assigns to an object that is created again: a Service's addresses and node ports, and the default class of an Ingress.
fn differs(live: &Value, saved: &Value) -> bool {
    fn both<K: Resource>(live: &Value, saved: &Value) -> Option<[K; 2]> {
        let header = Header::of(saved);
        let is_recreated = header.kind() == K::KIND.as_str() && header.uid() != Header::of(live).uid();
        let read = |object: &Value| is_recreated.then(|| live::typed(object.clone()).ok())?;
        Some([read(live)?, read(saved)?])
    }
    if let Some(services) = both(live, saved) {
        let [live, saved] = services.map(|Service { mut spec, .. }| {
            spec.cluster_ip.clear();
            spec.cluster_ips.clear();
            spec.health_check_node_port = 0;
            spec.ports.iter_mut().for_each(|port| port.node_port = 0);
            spec
        });
        return live != saved;
    }
    if let Some([live, mut saved]) = both::<Ingress>(live, saved) {
        let class = &mut saved.spec.ingress_class_name;
        *class = class.take().or_else(|| live.spec.ingress_class_name.clone());
        return live.spec != saved.spec;
    }
    content(live).ne(content(saved))
}

fn take_settings(live: &mut Value, wanted: &Value) {
    for (name, value) in content(wanted) {
        live[name] = value.clone();
    }
    for field in ["labels", "annotations"] {
        match wanted["metadata"].get(field) {
            Some(value) => live["metadata"][field] = value.clone(),
            None => remove(live, "/metadata", &[field]),
        }
    }
}

/// The claim that an object's metadata or a reference names.
pub(super) fn claim(reference: &Value) -> Source {
    Source::Claim(ObjectKey::new(
        text(&reference["namespace"]),
        text(&reference["name"]),
    ))
}
