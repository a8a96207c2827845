//! Creates the objects of a backup that the cluster lacks, and fills the claims among them. It can be repeated.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context as _, ensure};
use futures::TryStreamExt;
use serde_json::{Value, json};
use skep_api::{
    ClaimPhase, Kind, Node, ObjectKey, PersistentVolumeClaim, StorageClass,
    format::VOLUME_CHANGES_SINCE,
    well_known::{FROM_BACKUP, SELECTED_NODE},
};
use skep_backup::{
    Backup, Part, Repository,
    objects::{self, Restored, own_kind},
};
use skep_client::{
    Context, ResourceId, errors, live, reads,
    writes::{self, write_options},
};
use skep_proto::{ArchiveForm, InfoRequest, Validation};

use super::{cluster_format, existing, fill, relocate::check_replicable};

/// Annotation of a restored object that has yet to get its owners back, by this run or a repeated one.
const LACKS_OWNERS: &str = "backup.skep.io/lacks-owners";

/// The counts of a restore.
#[derive(Clone, Copy, Debug, Default)]
pub struct Done {
    /// New objects.
    pub created: usize,
    /// Objects that existed.
    pub present: usize,
    /// Claims that have got their data.
    pub filled: usize,
    /// Errors, each of which has been reported.
    pub failed: usize,
}

struct Restore<'a> {
    ctx: &'a Context,
    repository: Repository,
    backup: Backup,
    /// The objects by their uid in the backup: their new uid, and whether they lack their owners.
    live: BTreeMap<String, (Value, bool)>,
    done: Done,
}

/// Restores one namespace, or all; `class` replaces those of the claims. One object's failure does not stop the others.
///
/// # Errors
/// If the backup is damaged or the cluster cannot take its claims; nothing has been created then.
pub async fn run(
    ctx: &Context,
    repository: Repository,
    backup: Backup,
    namespace: Option<&str>,
    class: Option<&str>,
) -> anyhow::Result<Done> {
    let mut restore = Restore {
        ctx,
        repository,
        backup,
        live: BTreeMap::new(),
        done: Done::default(),
    };
    let refilled = restore.backup.claims().filter(|_| class.is_some()).collect();
    let mut plan = objects::plan(&restore.saved().await?, namespace, &refilled);
    ensure!(
        !plan.is_empty(),
        "backup {} has no namespace {}: see `skep backup ls` for older ones",
        restore.backup.label.name,
        ctx.namespace()
    );
    let backup = &restore.backup;
    let has_bases = backup.claims().any(|claim| backup.base(&claim).is_some());
    // An older server would take the base for the whole.
    ensure!(
        !has_bases || cluster_format(ctx).await? >= VOLUME_CHANGES_SINCE,
        "backup {} needs all servers at format {VOLUME_CHANGES_SINCE}: upgrade them",
        backup.label.name
    );
    place_claims(ctx, &mut plan, class, has_bases).await?;
    check_classes(ctx, &plan).await?;
    existing::await_deletions(ctx, &plan).await?;
    restore.create_all(&plan).await;
    for object in &plan {
        if let Err(error) = restore.add_owners(object, &plan).await {
            restore.fail(&errors::after(
                format!("cannot add the owners of {}", title(object)),
                &error,
            ));
        }
    }
    Ok(restore.done)
}

/// The backup of this name, or the last good one. This cluster's own come first.
///
/// # Errors
/// If there is none, or those of several other clusters: the latest may be another site's.
pub async fn choose(ctx: &Context, mut backups: Vec<Backup>, name: Option<&str>) -> anyhow::Result<Backup> {
    let cluster = ctx
        .client()
        .await?
        .info(InfoRequest {})
        .await?
        .into_inner()
        .cluster_id;
    if backups.iter().any(|backup| backup.is_damaged) {
        ctx.warn("a check of the repository has failed: if this backup cannot be read, pass --backup with another of `skep backup ls`, also a partial one");
    }
    backups.retain(|backup| name.map_or(backup.is_complete, |name| backup.label.name == name));
    if backups.iter().any(|backup| backup.label.cluster == cluster) {
        backups.retain(|backup| backup.label.cluster == cluster);
    }
    let clusters: BTreeSet<_> = backups.iter().map(|backup| &backup.label.cluster).collect();
    ensure!(
        clusters.len() < 2,
        "the repository has backups of several clusters: pass --backup with one of `skep backup ls`"
    );
    let backup = backups.pop().with_context(|| match name {
        Some(name) => format!("there is no backup {name}: see `skep backup ls`"),
        None => "there is no good backup: pass --backup with a partial one of `skep backup ls`".to_owned(),
    })?;
    if backup.label.cluster != cluster {
        ctx.note(format_args!(
            "backup {} is of another cluster, {}",
            backup.label.name, backup.label.cluster
        ));
    }
    Ok(backup)
}

/// Volumes that shared a node do so again, as a pod may need them together.
async fn place_claims(
    ctx: &Context,
    plan: &mut [Restored],
    class: Option<&str>,
    has_bases: bool,
) -> anyhow::Result<()> {
    let mut nodes = live::list_as::<Node>(ctx, "", "").await?;
    let is_too_old = |node: &Node| has_bases && !node.supports_format(VOLUME_CHANGES_SINCE);
    nodes.retain(|node| node.serves_volumes() && !node.spec.unschedulable && !is_too_old(node));
    let names = Vec::from_iter(nodes.iter().map(|node| node.metadata.name.as_str()));
    let old: BTreeSet<String> = plan
        .iter()
        .filter_map(|object| object.volume_node.clone())
        .collect();
    ensure!(
        old.is_empty() || !names.is_empty(),
        "no node can take the volumes: one has to be ready, not cordoned, and without an older agent"
    );
    let places = places(&old, &names);
    for Restored {
        document,
        volume_node,
        ..
    } in plan
    {
        if let Some(old) = volume_node {
            document["metadata"]["annotations"][SELECTED_NODE] = places[old.as_str()].into();
            class
                .into_iter()
                .for_each(|class| document["spec"]["storageClassName"] = class.into());
        }
    }
    Ok(())
}

/// A node of the same name gets its own volumes back. Those of other nodes stay apart while there are nodes to spare.
fn places<'a>(old: &'a BTreeSet<String>, nodes: &[&'a str]) -> BTreeMap<&'a str, &'a str> {
    let (kept, spare): (Vec<&str>, Vec<&str>) = nodes.iter().partition(|name| old.contains(**name));
    let gone = old.iter().map(String::as_str).filter(|name| !kept.contains(name));
    let moved = gone.zip(spare.iter().chain(&kept).copied().cycle());
    moved.chain(kept.iter().map(|name| (*name, *name))).collect()
}

/// Before anything is created: a claim that cannot be provisioned would wait for ever.
async fn check_classes(ctx: &Context, plan: &[Restored]) -> anyhow::Result<()> {
    let present = live::list_as::<StorageClass>(ctx, "", "").await?;
    let claims = plan.iter().filter(|object| object.volume_node.is_some());
    let wanted: BTreeSet<&str> = claims
        .filter_map(|claim| claim.document["spec"]["storageClassName"].as_str())
        .collect();
    for class in wanted {
        let is_it = |object: &Restored| {
            own_kind(&object.document) == "StorageClass" && object.document["metadata"]["name"] == class
        };
        ensure!(
            present.iter().any(|one| one.metadata.name == class) || plan.iter().any(is_it),
            "there is no storage class {class}: create it, or pass --class"
        );
        check_replicable(ctx, class, None)
            .await
            .map_err(|error| errors::after("pass --class, or mend this", &error))?;
    }
    Ok(())
}

impl Restore<'_> {
    /// Reads all saved objects, so that a damaged backup fails before anything is created.
    async fn saved(&self) -> anyhow::Result<Vec<Value>> {
        let file = self
            .repository
            .read(&self.backup, &Part::Objects)?
            .context("the backup has lost its objects")?;
        let text = file.try_concat().await?;
        let documents = serde_json::Deserializer::from_slice(&text).into_iter();
        documents
            .collect::<Result<_, _>>()
            .context("the objects of the backup cannot be read")
    }

    /// An object that is refused is tried again after the others, which it may need.
    async fn create_all(&mut self, plan: &[Restored]) {
        let mut waiting = Vec::from_iter(plan);
        for is_last in [false, true] {
            for object in std::mem::take(&mut waiting) {
                let result = match self.create(object).await {
                    Ok(()) => self.fill(object).await,
                    Err(error) if is_last => {
                        Err(errors::after(format!("cannot create {}", title(object)), &error))
                    }
                    Err(_) => {
                        waiting.push(object);
                        continue;
                    }
                };
                result.unwrap_or_else(|error| self.fail(&error));
            }
        }
    }

    fn fail(&mut self, error: &anyhow::Error) {
        self.done.failed += 1;
        self.ctx.note(errors::describe(error));
    }

    async fn create(&mut self, object: &Restored) -> anyhow::Result<()> {
        let options = write_options(Validation::Strict, false);
        let mut document = object.document.clone();
        if !object.owners.is_empty() {
            document["metadata"]["annotations"][LACKS_OWNERS] = "true".into();
        }
        let (document, is_new) = match writes::create(self.ctx, document, options).await {
            Ok(written) => (written.object, true),
            // The server may refuse an object for its ports or a quota before it sees that it exists.
            Err(error) => match self.find(object).await {
                Some(found) => (found, false),
                None => return Err(error),
            },
        };
        ensure!(
            document["metadata"]["deletionTimestamp"].is_null(),
            "it is being deleted: repeat the command when it is gone"
        );
        self.done.created += usize::from(is_new);
        self.done.present += usize::from(!is_new);
        let meta = &document["metadata"];
        self.live.insert(
            object.uid.clone(),
            (meta["uid"].clone(), !meta["annotations"][LACKS_OWNERS].is_null()),
        );
        Ok(())
    }

    async fn find(&self, object: &Restored) -> Option<Value> {
        reads::find(self.ctx, &ResourceId::of_document(&object.document)?)
            .await
            .ok()?
    }

    /// Sends the data of a claim that waits for it.
    async fn fill(&mut self, object: &Restored) -> anyhow::Result<()> {
        if own_kind(&object.document) != Kind::PersistentVolumeClaim.as_str() {
            return Ok(());
        }
        let id = ResourceId::of_document(&object.document).context("a claim has no name")?;
        let (key, ctx) = (ObjectKey::new(&id.namespace, &id.name), self.ctx);
        let claim = live::get_as::<PersistentVolumeClaim>(ctx, &id).await?;
        let waits = claim.metadata.annotations.contains_key(FROM_BACKUP) && !claim.is_moving();
        if object.volume_node.is_none() || !waits {
            if self.backup.claims().any(|saved| saved == key) {
                let why = if object.volume_node.is_some() {
                    existing::check_data(ctx, &claim).await?;
                    "exists already"
                } else {
                    "has a volume that skep did not provision"
                };
                ctx.warn(format_args!("claim {key} {why}: its data is left as it is"));
            }
            return Ok(());
        }
        if claim.status.phase != ClaimPhase::Bound {
            ensure!(
                self.backup.claims().any(|saved| saved == key),
                "the backup lacks the data of claim {key}, whose pods wait: restore another backup, or see `skep volume lost`"
            );
            ctx.note(format_args!("restoring claim {key}"));
            let sent = self.upload(&id, &key).await;
            sent.map_err(|error| {
                errors::after(
                    format!("claim {key} still waits for its data (repeat the command)"),
                    &error,
                )
            })?;
            self.done.filled += 1;
        }
        fill::finish(ctx, &id).await
    }

    async fn upload(&self, id: &ResourceId, key: &ObjectKey) -> anyhow::Result<()> {
        let (form, parts) = match self.backup.base(key) {
            Some(base) => (
                ArchiveForm::Changes,
                vec![
                    Part::Base(key.clone()),
                    Part::Changes(key.clone(), base.to_owned()),
                ],
            ),
            None => (ArchiveForm::Whole, vec![Part::Claim(key.clone())]),
        };
        let send = async |node: &fill::Uploader<'_>| {
            for part in parts {
                let file = self.repository.read(&self.backup, &part)?;
                node.send(file.context("the backup has lost a file")?.err_into(), 0)
                    .await?;
            }
            Ok(())
        };
        fill::upload(self.ctx, id, form, send).await
    }

    /// While an owner has failed to come back, the object keeps its annotation.
    async fn add_owners(&self, object: &Restored, plan: &[Restored]) -> anyhow::Result<()> {
        let lacks_owners = self.live.get(&object.uid).is_some_and(|(_, lacks)| *lacks);
        let Some(id) = ResourceId::of_document(&object.document).filter(|_| lacks_owners) else {
            return Ok(());
        };
        let (mut owners, mut annotation) = (Vec::new(), None);
        for mut owner in object.owners.iter().cloned() {
            if let Some((uid, _)) = owner["uid"].as_str().and_then(|old| self.live.get(old)) {
                owner["uid"] = uid.clone();
                owners.push(owner);
            } else if plan.iter().any(|other| owner["uid"] == *other.uid) {
                annotation = Some("true");
            }
        }
        let mut patch = json!({"metadata": {"annotations": {LACKS_OWNERS: annotation}}});
        if !owners.is_empty() {
            patch["metadata"]["ownerReferences"] = owners.into();
        }
        match live::merge(self.ctx, &id, "", patch).await {
            Err(error) if !errors::is_not_found(&error) => Err(error),
            _ => Ok(()),
        }
    }
}

fn title(object: &Restored) -> String {
    let (document, meta) = (&object.document, &object.document["metadata"]);
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    format!(
        "{} {}",
        text(&document["kind"]),
        ObjectKey::new(text(&meta["namespace"]), text(&meta["name"]))
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_volumes_of_a_replaced_node_go_to_its_replacement() {
        let old = ["a", "b"].map(str::to_owned).into();
        assert_eq!(places(&old, &["b", "c"]), [("a", "c"), ("b", "b")].into());
        assert_eq!(places(&old, &["b"]), [("a", "b"), ("b", "b")].into());
    }
}
