//! Snapshots: each is a volume that starts as a copy of another one, and belongs to the snapshot in place of a claim.
//! Snapshots of CSI drivers are left to [`csi::snapshot`].

use skep_api::{
    Kind, ObjectKey, PersistentVolume, ReclaimPolicy, Resource, STORAGE, StorageDriver, Time, VolumeSnapshot,
    VolumeSnapshotClass, VolumeSnapshotError, VolumeSnapshotStatus,
};
use skep_state::{Change, State, StateEvent};

use super::{
    csi, has_finalizer, provision,
    snapshot_volume::{PROTECTION, volume_name, volume_of},
    transaction, volume, with_finalizer, without_finalizer,
};
use crate::{
    Context, Controller, Reconciled,
    event_note::reference,
    pods::{status_change, versions},
};

/// Takes snapshots and keeps their status.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SnapshotController;

impl Controller for SnapshotController {
    fn name(&self) -> &'static str {
        "snapshot-controller"
    }

    fn kind(&self) -> Option<Kind> {
        Some(Kind::VolumeSnapshot)
    }

    fn wakes(&self, state: &State, event: &StateEvent) -> Vec<ObjectKey> {
        if let Some((before, after)) = versions::<PersistentVolume>(event) {
            let holders = before
                .into_iter()
                .chain(after)
                .filter_map(PersistentVolume::holder);
            return holders
                .filter(|(kind, _)| *kind == Kind::VolumeSnapshot)
                .map(|(_, key)| key)
                .collect();
        }
        let namespace = match event.kind {
            Kind::VolumeSnapshot => return vec![(*event.key).clone()],
            Kind::PersistentVolumeClaim => Some(event.key.namespace.as_str()),
            Kind::VolumeSnapshotClass => None,
            _ => {
                let versions = event.before.iter().chain(&event.after);
                return versions
                    .filter_map(|object| csi::snapshot::holder(object))
                    .collect();
            }
        };
        state
            .list::<VolumeSnapshot>(namespace)
            .filter(|one| !one.status.ready_to_use)
            .map(Resource::key)
            .collect()
    }

    fn all(&self, state: &State) -> Vec<ObjectKey> {
        state.list::<VolumeSnapshot>(None).map(Resource::key).collect()
    }

    fn reconcile(&self, ctx: &Context<'_>, key: &ObjectKey) -> Reconciled {
        let change = ctx.state.get(key).and_then(|snapshot| next(ctx, snapshot));
        Reconciled {
            changes: change.into_iter().collect(),
            ..Reconciled::default()
        }
    }
}

fn next(ctx: &Context<'_>, snapshot: &VolumeSnapshot) -> Option<Change> {
    let volume = volume_of(ctx.state, snapshot);
    let content = csi::snapshot::content_of(ctx.state, snapshot);
    if snapshot.metadata.is_deleting() {
        if let Some(content) = content {
            return csi::snapshot::delete(snapshot, content);
        }
        let changes = volume
            .map(|volume| volume::reclaim(volume, ctx.now))
            .into_iter()
            .chain([without_finalizer(snapshot, PROTECTION)]);
        return has_finalizer(snapshot, PROTECTION).then(|| transaction(changes));
    }
    let failed = |message| VolumeSnapshotStatus {
        ready_to_use: false,
        error: Some(VolumeSnapshotError { message }),
        ..snapshot.status.clone()
    };
    let status = match (volume, content) {
        (Some(volume), _) => status(snapshot, volume, ctx.now),
        (_, Some(content)) => csi::snapshot::status(content),
        _ if snapshot.status.creation_time.is_some() => {
            failed("the volume or content with its data was removed".to_owned())
        }
        _ => match take(ctx.state, snapshot) {
            Ok(change) => return Some(change),
            Err(why) => failed(why),
        },
    };
    (status != snapshot.status).then(|| {
        status_change(VolumeSnapshot {
            status,
            ..snapshot.clone()
        })
    })
}

fn status(snapshot: &VolumeSnapshot, volume: &PersistentVolume, now: Time) -> VolumeSnapshotStatus {
    let message = volume.status.error.clone();
    VolumeSnapshotStatus {
        ready_to_use: volume.is_usable() && message.is_empty(),
        bound_volume_snapshot_content_name: volume.metadata.name.clone(),
        creation_time: snapshot
            .status
            .creation_time
            .or(volume.is_usable().then(|| now.whole_secs())),
        restore_size: Some(volume.size()),
        error: (!message.is_empty()).then_some(VolumeSnapshotError { message }),
    }
}

fn take(state: &State, snapshot: &VolumeSnapshot) -> Result<Change, String> {
    if !snapshot.spec.source.volume_snapshot_content_name.is_empty() {
        return csi::snapshot::adopt(state, snapshot);
    }
    let claim = ObjectKey::new(
        &snapshot.metadata.namespace,
        &snapshot.spec.source.persistent_volume_claim_name,
    );
    let volume = provision::bound(state, &claim)?;
    if volume.external().is_some() {
        return csi::snapshot::take(state, snapshot, volume);
    }
    let source = provision::copyable(state, &claim)?;
    let name = volume_name(snapshot);
    let mut spec = source.spec.clone();
    spec.claim_ref = Some(reference(Kind::VolumeSnapshot, &snapshot.metadata));
    spec.capacity.insert(STORAGE.to_owned(), source.provided_size());
    spec.persistent_volume_reclaim_policy = deletion_policy(state, snapshot)?;
    // A plain directory takes only the room of the files.
    spec.mount_options.clear();
    let node = source.home().unwrap_or_default();
    let csi = spec.csi.get_or_insert_default();
    if source.replication().is_some() {
        StorageDriver::Local.name().clone_into(&mut csi.driver);
        csi.volume_attributes.remove(StorageDriver::REBUILD_AFTER);
        spec.node_affinity = Some(provision::pinned(node));
    }
    csi.volume_handle.clone_from(&name);
    csi.volume_attributes
        .insert("limit".to_owned(), "none".to_owned());
    let volume = provision::managed(name, spec, node, Some(source));
    Ok(transaction([
        Change::create(volume),
        Change::update(with_finalizer(snapshot, PROTECTION)),
    ]))
}

fn deletion_policy(state: &State, snapshot: &VolumeSnapshot) -> Result<ReclaimPolicy, String> {
    let name = &snapshot.spec.volume_snapshot_class_name;
    if name.is_empty() {
        return Ok(state
            .list::<VolumeSnapshotClass>(None)
            .find(|class| class.is_default() && class.is_built_in())
            .map_or(ReclaimPolicy::Delete, |class| class.deletion_policy));
    }
    let class = state.get::<VolumeSnapshotClass>(&ObjectKey::cluster(name));
    let class = class.ok_or_else(|| format!("there is no volume snapshot class {name}"))?;
    if !class.is_built_in() {
        return Err(format!(
            "the driver `{}` of its class cannot copy this claim: use a class with the driver skep.io/local",
            class.driver
        ));
    }
    Ok(class.deletion_policy)
}
