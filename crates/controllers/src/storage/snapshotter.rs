//! Carries out the VolumeSnapshotContents of skep's own drivers, as the snapshotter of a CSI driver does for its own. It also
//! serves a snapshot-controller that has taken over.

use serde_json::{Value, json};
use skep_api::{
    Kind, Object, ObjectKey, ObjectReference, PersistentVolume, ReclaimPolicy, Time, VolumeData, csi::part,
    format::COUNTERPARTS_SINCE,
};
use skep_state::{Change, State, StateEvent};

use super::{
    csi::snapshot::{BEING_DELETED, CONTENT_PROTECTION, content_kind, is_own},
    provision,
    snapshot_volume::{content_status, copy_of, handle, volume_of_content},
    transaction, volume,
};
use crate::{Context, Controller, Reconciled, garbage::without_finalizer, pods::status_change};

#[derive(Clone, Copy, Debug)]
pub(crate) struct Snapshotter;

impl Controller for Snapshotter {
    fn name(&self) -> &'static str {
        "snapshotter"
    }

    fn wakes(&self, state: &State, event: &StateEvent) -> Vec<ObjectKey> {
        let name = &event.key.name;
        match event.kind {
            Kind::PersistentVolume => contents(state)
                .filter(|content| {
                    handle(content) == *name || part::<String>(content, "spec.source.volumeHandle") == *name
                })
                .map(Object::key)
                .collect(),
            Kind::VolumeSnapshot if event.after.is_none() => {
                let deleted = contents(state).filter(|content| content.meta().is_deleting());
                deleted.map(Object::key).collect()
            }
            kind => Vec::from_iter(
                (kind.is_custom() && Some(kind) == content_kind(state)).then(|| (*event.key).clone()),
            ),
        }
    }

    fn all(&self, state: &State) -> Vec<ObjectKey> {
        contents(state).map(Object::key).collect()
    }

    fn reconcile(&self, ctx: &Context<'_>, key: &ObjectKey) -> Reconciled {
        let content = content_kind(ctx.state).and_then(|kind| ctx.state.object(kind, key));
        let content = content.filter(|content| is_own(content) && ctx.state.format() >= COUNTERPARTS_SINCE);
        Reconciled {
            changes: Vec::from_iter(content.and_then(|content| next(ctx.state, content, ctx.now))),
            ..Reconciled::default()
        }
    }
}

fn contents(state: &State) -> impl Iterator<Item = &Object> {
    let all = content_kind(state)
        .into_iter()
        .flat_map(|kind| state.objects(kind, None));
    all.map(AsRef::as_ref).filter(|content| is_own(content))
}

fn next(state: &State, content: &Object, now: Time) -> Option<Change> {
    let volume = volume_of_content(state, content);
    if content.meta().is_deleting() {
        return delete(state, content, volume, now);
    }
    // Velero erases a retained snapshot by a content that no snapshot binds.
    if !content
        .meta()
        .finalizers
        .iter()
        .any(|name| name == CONTENT_PROTECTION)
    {
        let mut protected = content.clone();
        protected
            .meta_mut()
            .finalizers
            .push(CONTENT_PROTECTION.to_owned());
        return Some(Change::update(protected));
    }
    let policy: ReclaimPolicy = part(content, "spec.deletionPolicy");
    let status = match volume {
        // Pruning and backups read the policy of the volume.
        Some(volume)
            if volume.spec.persistent_volume_reclaim_policy != policy && is_made_for(volume, content) =>
        {
            let mut changed = volume.clone();
            changed.spec.persistent_volume_reclaim_policy = policy;
            return Some(Change::update(changed));
        }
        Some(volume) => {
            let nanos: Option<i64> = part(content, "status.creationTime");
            let taken = nanos.map(|nanos| Time::from_millis(nanos / 1_000_000));
            content_status(volume, taken.or(volume.is_usable().then(|| now.whole_secs())))
        }
        None => match take(state, content, policy) {
            Ok(volume) => return Some(Change::create(volume)),
            Err(status) => status,
        },
    };
    let Object::Custom(custom) = content else {
        return None;
    };
    let mut reported = (**custom).clone();
    (reported.fields.insert("status".to_owned(), status.clone()) != Some(status))
        .then(|| status_change(reported))
}

/// False for a volume that an earlier snapshot has retained, which several contents may name.
fn is_made_for(volume: &PersistentVolume, content: &Object) -> bool {
    let uid: String = part(content, "spec.volumeSnapshotRef.uid");
    volume
        .spec
        .claim_ref
        .as_ref()
        .is_some_and(|holder| holder.uid == uid)
}

/// The error is the content's new status.
fn take(state: &State, content: &Object, policy: ReclaimPolicy) -> Result<PersistentVolume, Value> {
    let source: String = part(content, "spec.source.volumeHandle");
    let snapshot: ObjectReference = part(content, "spec.volumeSnapshotRef");
    if source.is_empty()
        || snapshot.uid.is_empty()
        || !part::<String>(content, "status.snapshotHandle").is_empty()
    {
        return Err(failed(
            content,
            &format!("there is no volume {} with its data", handle(content)),
        ));
    }
    let claim = state
        .get::<PersistentVolume>(&ObjectKey::cluster(&source))
        .and_then(PersistentVolume::holder);
    let (_, claim) = claim.ok_or_else(|| failed(content, &format!("there is no bound volume {source}")))?;
    let source = provision::copyable(state, &claim).map_err(|why| failed(content, &why))?;
    Ok(copy_of(source, snapshot, policy))
}

fn failed(content: &Object, why: &str) -> Value {
    let mut status = json!(part::<serde_json::Map<String, Value>>(content, "status"));
    status["readyToUse"] = false.into();
    status["error"] = json!({ "message": why });
    status
}

/// The data stays while the content's snapshot is in use, or another content names it.
fn delete(state: &State, content: &Object, volume: Option<&PersistentVolume>, now: Time) -> Option<Change> {
    let meta = content.meta();
    let is_bound = state
        .by_uid(&part::<String>(content, "spec.volumeSnapshotRef.uid"))
        .is_some();
    if is_bound && !meta.annotations.contains_key(BEING_DELETED)
        || !meta.finalizers.iter().any(|name| name == CONTENT_PROTECTION)
    {
        return None;
    }
    let is_shared =
        contents(state).any(|other| !other.meta().is_deleting() && handle(other) == handle(content));
    let erases = part::<ReclaimPolicy>(content, "spec.deletionPolicy") == ReclaimPolicy::Delete && !is_shared;
    let erasure = volume
        .filter(|volume| erases && volume.status.data != VolumeData::Erased)
        .map(|volume| {
            let mut doomed = volume.clone();
            doomed.spec.persistent_volume_reclaim_policy = ReclaimPolicy::Delete;
            volume::reclaim(&doomed, now)
        });
    Some(transaction(
        erasure
            .into_iter()
            .chain([without_finalizer(content, CONTENT_PROTECTION)]),
    ))
}
