//! The life of a persistent volume: its phase, protection while it is bound, and removal once its data is erased.

use skep_admission::well_known::VOLUME_PROTECTION;
use skep_api::{
    Kind, Node, Object, ObjectKey, PersistentVolume, PersistentVolumeClaim, ReclaimPolicy, Resource, Time,
    VolumeData, VolumePhase, format::KUBERNETES_1_36_SINCE, well_known,
};
use skep_state::{Change, DeleteOptions, State, StateEvent};

use super::{
    external, has_finalizer, is_node_change, snapshot_volume, transaction, with_finalizer, without_finalizer,
};
use crate::{Context, Controller, Reconciled, pods::status_change};

pub(super) const NAME: &str = "persistentvolume-controller";

/// The messages of a volume that its claim has left: during a move, and otherwise.
const MOVING: &str = "its claim gave it up for a move; until that has ended, the only data is here";
const GIVEN_UP: &str =
    "its claim gave it up or was removed by force; the data is kept, unless its disk was lost";

/// Keeps the phase of volumes, and removes those that are done with.
#[derive(Clone, Copy, Debug)]
pub(crate) struct VolumeController;

impl Controller for VolumeController {
    fn name(&self) -> &'static str {
        NAME
    }

    fn kind(&self) -> Option<Kind> {
        Some(Kind::PersistentVolume)
    }

    fn wakes(&self, state: &State, event: &StateEvent) -> Vec<ObjectKey> {
        match (event.kind, event.before.as_deref()) {
            (Kind::PersistentVolume, _) => vec![(*event.key).clone()],
            (_, Some(Object::PersistentVolumeClaim(claim))) => {
                let names = claim
                    .abandoned()
                    .into_iter()
                    .chain([claim.spec.volume_name.as_str()]);
                let made = state
                    .unclaimed_volumes()
                    .filter(|volume| volume.belongs_to(&claim.metadata));
                // Without its claim, a volume that was made for it is released.
                let made = event.after.is_none().then_some(made).into_iter().flatten();
                names
                    .map(ObjectKey::cluster)
                    .chain(made.map(Resource::key))
                    .collect()
            }
            (_, Some(Object::VolumeSnapshot(one))) => {
                vec![ObjectKey::cluster(snapshot_volume::volume_name(
                    &one.metadata.uid,
                ))]
            }
            _ if is_node_change(event) => state.volumes_on(&event.key.name).map(Resource::key).collect(),
            _ => Vec::new(),
        }
    }

    fn all(&self, state: &State) -> Vec<ObjectKey> {
        state.list::<PersistentVolume>(None).map(Resource::key).collect()
    }

    fn reconcile(&self, ctx: &Context<'_>, key: &ObjectKey) -> Reconciled {
        let change = ctx
            .state
            .get(key)
            .and_then(|volume| next(ctx.state, volume, ctx.now));
        Reconciled {
            changes: change.into_iter().collect(),
            ..Reconciled::default()
        }
    }
}

fn next(state: &State, volume: &PersistentVolume, now: Time) -> Option<Change> {
    let is_deleting = volume.metadata.is_deleting();
    let is_protected = has_finalizer(volume, VOLUME_PROTECTION);
    if !is_protected {
        return (!is_deleting).then(|| Change::update(with_finalizer(volume, VOLUME_PROTECTION)));
    }
    let manager = volume
        .manager()
        .and_then(|name| state.get::<Node>(&ObjectKey::cluster(name)));
    if !manager.is_some_and(Node::serves_volumes)
        && let Some(change) = hand_over(state, volume)
    {
        return Some(change);
    }
    let phase = phase(state, volume);
    let is_moving = || claim_of(state, volume).is_some_and(PersistentVolumeClaim::is_moving);
    match volume.status.data {
        VolumeData::Erasing if manager.is_some() || volume.replication().is_some() => None,
        // Nobody can erase what is on a node that has left.
        VolumeData::Erasing | VolumeData::Erased => Some(remove(volume)),
        // Also if it is being deleted: the provisioner's finalizer waits for this phase.
        _ if phase == VolumePhase::Released && phase != volume.status.phase && external::erases(volume) => {
            Some(release_external(state, volume, now))
        }
        _ if is_deleting && phase != VolumePhase::Bound => Some(remove(volume)),
        _ if phase == VolumePhase::Released && volume.status.message == MOVING && !is_moving() => {
            let mut volume = volume.clone();
            GIVEN_UP.clone_into(&mut volume.status.message);
            Some(status_change(volume))
        }
        _ if phase == volume.status.phase => {
            let is_new =
                phase == VolumePhase::Available && volume.status.last_phase_transition_time.is_none();
            (is_new && state.format() >= KUBERNETES_1_36_SINCE)
                .then(|| in_phase(volume, phase, now, &volume.status.message))
        }
        _ if phase == VolumePhase::Released && is_moving() => Some(released(volume, now, MOVING)),
        _ if phase == VolumePhase::Released => Some(released(volume, now, GIVEN_UP)),
        _ => Some(in_phase(volume, phase, now, "")),
    }
}

fn phase(state: &State, volume: &PersistentVolume) -> VolumePhase {
    if volume.is_unclaimed() {
        return VolumePhase::Available;
    }
    let holder = volume
        .spec
        .claim_ref
        .as_ref()
        .and_then(|reference| state.by_uid(&reference.uid));
    match holder.map(AsRef::as_ref) {
        Some(Object::PersistentVolumeClaim(claim)) if claim.spec.volume_name == volume.metadata.name => {
            VolumePhase::Bound
        }
        Some(Object::PersistentVolumeClaim(claim)) if external::is_made_for(volume, claim) => {
            VolumePhase::Available
        }
        Some(Object::VolumeSnapshot(_)) => VolumePhase::Bound,
        _ => VolumePhase::Released,
    }
}

fn claim_of<'a>(state: &'a State, volume: &PersistentVolume) -> Option<&'a PersistentVolumeClaim> {
    volume.holder().and_then(|(_, key)| state.get(&key))
}

/// A volume that its claim has given up is kept, like one of skep's own: the policy changes before the provisioner sees it released.
fn release_external(state: &State, volume: &PersistentVolume, now: Time) -> Change {
    if claim_of(state, volume).is_none_or(|claim| claim.abandoned() != Some(&volume.metadata.name)) {
        return reclaim(volume, now);
    }
    let mut kept = volume.clone();
    kept.spec.persistent_volume_reclaim_policy = ReclaimPolicy::Retain;
    Change::update(kept)
}

/// Gives a volume that all nodes reach to a node that is ready.
fn hand_over(state: &State, volume: &PersistentVolume) -> Option<Change> {
    volume.manager().filter(|_| volume.home().is_none())?;
    let is_copying = volume.status.data == VolumeData::Pending
        && volume.metadata.annotations.contains_key(well_known::COPY_OF);
    let node = state
        .list::<Node>(None)
        .find(|node| node.serves_volumes())
        .filter(|_| !is_copying)?;
    let mut volume = volume.clone();
    volume
        .metadata
        .annotations
        .insert(well_known::VOLUME_NODE.to_owned(), node.metadata.name.clone());
    Some(Change::update(volume))
}

/// Applies the reclaim policy to a volume whose claim or snapshot is being removed.
pub(super) fn reclaim(volume: &PersistentVolume, now: Time) -> Change {
    match (volume.spec.persistent_volume_reclaim_policy, volume.manager()) {
        (ReclaimPolicy::Retain, _) => {
            released(volume, now, "its claim was deleted; the data is kept (Retain)")
        }
        (ReclaimPolicy::Recycle, _) => released(
            volume,
            now,
            "its claim was deleted; the data is kept, as skep recycles no volumes",
        ),
        _ if external::erases(volume) => released(
            volume,
            now,
            "its claim is gone; its provisioner is to erase the data",
        ),
        (ReclaimPolicy::Delete, None) => released(
            volume,
            now,
            "its claim was deleted; the data is kept, as skep did not provision it",
        ),
        (ReclaimPolicy::Delete, Some(_)) => {
            let mut volume = volume.clone();
            volume.status.data = VolumeData::Erasing;
            released(
                &volume,
                now,
                "its claim was deleted; its node is to erase the data",
            )
        }
    }
}

fn released(volume: &PersistentVolume, now: Time, why: &str) -> Change {
    in_phase(volume, VolumePhase::Released, now, why)
}

fn in_phase(volume: &PersistentVolume, phase: VolumePhase, now: Time, message: &str) -> Change {
    let mut volume = volume.clone();
    volume.status.phase = phase;
    volume.status.message = message.to_owned();
    volume.status.last_phase_transition_time = Some(now.whole_secs());
    status_change(volume)
}

/// Removes the object, not the data.
pub(super) fn remove(volume: &PersistentVolume) -> Change {
    let delete = (!volume.metadata.is_deleting())
        .then(|| Change::delete(&volume.clone().into(), DeleteOptions::default()));
    transaction(
        [without_finalizer(volume, VOLUME_PROTECTION)]
            .into_iter()
            .chain(delete),
    )
}
