//! Binds each VolumeSnapshot to a VolumeSnapshotContent, as snapshot-controller does. A CSI driver's snapshotter carries the
//! content out, or for skep's own volumes the `snapshotter`.

use skep_api::{
    Counterpart, Kind, ObjectKey, PersistentVolume, ReclaimPolicy, Resource, StorageDriver, Time,
    VolumeSnapshot, VolumeSnapshotClass, VolumeSnapshotError, VolumeSnapshotStatus,
    format::COUNTERPARTS_SINCE,
};
use skep_state::{Change, Handover, State, StateEvent};

use super::{
    csi::{self, snapshot::PROTECTION},
    has_finalizer, provision,
    snapshot_volume::{self, own_volume_of},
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
        if Handover::concerns(event) {
            return self.all(state);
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
    let volume = own_volume_of(ctx.state, snapshot);
    let content = csi::snapshot::content_of(ctx.state, snapshot);
    if let Some(volume) = volume.filter(|_| content.is_none() && !snapshot.metadata.is_deleting())
        && let Some(change) = describe_older(ctx.state, snapshot, volume)
    {
        return Some(change);
    }
    if ctx.state.is_handed_over(Counterpart::SnapshotController) {
        return missing_class(ctx.state, snapshot, volume).map(Change::create);
    }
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
        error: Some(VolumeSnapshotError { message, time: None }),
        ..snapshot.status.clone()
    };
    let status = match (volume, content) {
        (_, Some(content)) => csi::snapshot::status(content),
        (Some(volume), _) => status(snapshot, volume, ctx.now),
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

/// skep needs no class for its own volumes, but snapshot-controller neither takes nor deletes a snapshot without one.
fn missing_class(
    state: &State,
    snapshot: &VolumeSnapshot,
    copy: Option<&PersistentVolume>,
) -> Option<VolumeSnapshotClass> {
    let claim = ObjectKey::new(
        &snapshot.metadata.namespace,
        &snapshot.spec.source.persistent_volume_claim_name,
    );
    let (driver, _) = provision::bound(state, &claim).ok().or(copy)?.driver()?;
    let name = match driver {
        StorageDriver::Local => "skep-local",
        StorageDriver::Replicated => "skep-replicated",
        _ => return None,
    };
    let is_in_the_way = |class: &VolumeSnapshotClass| {
        class.metadata.name == name || class.is_default() && class.driver == driver.name()
    };
    if !snapshot.spec.volume_snapshot_class_name.is_empty() || state.list(None).any(is_in_the_way) {
        return None;
    }
    let mut class = VolumeSnapshotClass {
        driver: driver.name().to_owned(),
        deletion_policy: deletion_policy(state, snapshot).ok()?,
        ..VolumeSnapshotClass::default()
    };
    name.clone_into(&mut class.metadata.name);
    class
        .metadata
        .annotations
        .insert(VolumeSnapshotClass::IS_DEFAULT.to_owned(), "true".to_owned());
    Some(class)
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
        error: (!message.is_empty()).then_some(VolumeSnapshotError { message, time: None }),
        ..VolumeSnapshotStatus::default()
    }
}

/// The content for a snapshot that an earlier format has taken without one.
fn describe_older(state: &State, snapshot: &VolumeSnapshot, volume: &PersistentVolume) -> Option<Change> {
    let handle = &volume.metadata.name;
    let source = volume
        .metadata
        .annotations
        .get(skep_api::well_known::COPY_OF)
        .unwrap_or(handle);
    let policy = volume.spec.persistent_volume_reclaim_policy;
    let status = snapshot_volume::content_status(volume, snapshot.status.creation_time);
    let is_free = state.format() >= COUNTERPARTS_SINCE && csi::snapshot::named(state, snapshot).is_none();
    let content = csi::snapshot::own_content(state, snapshot, (source, policy), Some(status));
    content.filter(|_| is_free).map(Change::create)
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
    let policy = deletion_policy(state, snapshot)?;
    let content = csi::snapshot::own_content(state, snapshot, (&source.metadata.name, policy), None);
    let holder = reference(Kind::VolumeSnapshot, &snapshot.metadata);
    let created = content.filter(|_| state.format() >= COUNTERPARTS_SINCE);
    let created = created.unwrap_or_else(|| snapshot_volume::copy_of(source, holder, policy).into());
    Ok(transaction([
        Change::create(created),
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
