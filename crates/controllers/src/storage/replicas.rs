//! Replicated volumes: chooses the node of the second copy, asks for handovers, and removes the pods that have lost their volume.
//!
//! A failover is not decided here: the nodes claim the volume themselves, long before a lease expires.

use std::time::Duration;

use skep_admission::owners::controller_of;
use skep_api::{
    CopyDisk, CopyState, Handover, Kind, Node, NodeCondition, NodeConditionType, ObjectKey, PersistentVolume,
    Pod, PodPhase, Resource, StorageDriver, VolumeCopy, VolumeData, VolumeReplication, duration, well_known,
};
use skep_state::{Change, DeleteOptions, State, StateEvent};
use skep_volume_replication::arbiter;

use super::{
    is_node_change,
    peers::{new_peer, node, pods, serves},
};
use crate::{
    Context, Controller, EventNote, Reconciled,
    node::outage_deadline,
    pods::{disrupted, status_change, versions},
};

const NAME: &str = "volume-replica-controller";

/// How long a node may be away before its copy is rebuilt on another, unless the class sets another time.
const REBUILD_AFTER: Duration = Duration::from_secs(600);

/// The pause before looking again for a node with room, or for the end of a widespread outage.
const AGAIN: Duration = Duration::from_secs(60);

/// Keeps two copies of each replicated volume, with the primary where its pods are.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ReplicaController;

impl Controller for ReplicaController {
    fn name(&self) -> &'static str {
        NAME
    }

    fn kind(&self) -> Option<Kind> {
        Some(Kind::PersistentVolume)
    }

    fn wakes(&self, state: &State, event: &StateEvent) -> Vec<ObjectKey> {
        if let Some((before, after)) = versions::<Pod>(event) {
            let claims = after.or(before).into_iter().flat_map(Pod::claims);
            let volumes = claims.filter_map(|key| state.volume_of(state.get(&key)?));
            return replicated(volumes);
        }
        if let Some((before, after)) = versions::<PersistentVolume>(event) {
            let source = before.and_then(|volume| volume.metadata.annotations.get(well_known::COPY_OF));
            let source = source.and_then(|name| state.get(&ObjectKey::cluster(name)));
            return replicated(after.into_iter().chain(source));
        }
        let has_new_taints = versions::<Node>(event).is_some_and(|(before, after)| {
            before.map(|node| &node.spec.taints) != after.map(|node| &node.spec.taints)
        });
        if is_node_change(event) {
            self.all(state)
        } else if has_new_taints {
            replicated(state.volumes_on(&event.key.name))
        } else {
            Vec::new()
        }
    }

    fn all(&self, state: &State) -> Vec<ObjectKey> {
        replicated(state.list(None))
    }

    fn reconcile(&self, ctx: &Context<'_>, key: &ObjectKey) -> Reconciled {
        let mut result = Reconciled::default();
        let volume = ctx.state.get::<PersistentVolume>(key);
        let Some((volume, stored)) = volume.and_then(|volume| Some((volume, volume.replication()?))) else {
            return result;
        };
        let mut record = stored.clone();
        let mut changed = volume.clone();
        for copy in stored
            .copies
            .iter()
            .filter(|copy| node(ctx.state, &copy.node).is_none())
        {
            // A node may register again, so its copy stays known until two others are current.
            let is_retired = copy.state == CopyState::Retired;
            if volume.status.data != VolumeData::Provisioned || is_retired && record.is_redundant() {
                arbiter::forget(&mut record, &copy.node);
            } else if !is_retired && has_source(ctx.state, &record) {
                arbiter::retire_secondary(&mut record);
            }
        }
        match volume.status.data {
            VolumeData::Erasing if record.copies.is_empty() => changed.status.data = VolumeData::Erased,
            VolumeData::Erasing if !is_being_copied(ctx.state, volume) => arbiter::retire_all(&mut record),
            VolumeData::Provisioned => keep(ctx, volume, &mut record, &mut result),
            _ => {}
        }
        changed.status.replication = Some(Box::new(record));
        if changed.status != volume.status {
            result.changes.push(status_change(changed));
        }
        result
    }
}

fn keep(
    ctx: &Context<'_>,
    volume: &PersistentVolume,
    record: &mut VolumeReplication,
    result: &mut Reconciled,
) {
    let decision = volume.metadata.annotations.get(well_known::USE_COPY);
    if let Some(node) = decision.and_then(|text| text.strip_prefix(&format!("{}/", record.epoch))) {
        arbiter::force(record, node);
    }
    let pods = pods(ctx.state, volume);
    for pod in pods.iter().filter(|pod| has_lost_volume(ctx.state, record, pod)) {
        remove(ctx, pod, record, result);
    }
    let handover = handover(ctx, record, &pods, result);
    arbiter::hand_over(record, handover);
    if needs_new_copy(ctx, volume, record, result) {
        match new_peer(ctx.state, volume, record) {
            Some(node) => arbiter::rebuild_on(record, &node.metadata.name),
            None => result.again_at(ctx.now, ctx.now.plus(AGAIN)),
        }
    }
}

/// True if the pod's node cannot write to the volume, so that its successor need not wait for it to end. A pod that would not come back
/// on another node is left to wait, unless it was running when it lost the volume.
fn has_lost_volume(state: &State, record: &VolumeReplication, pod: &Pod) -> bool {
    let name = &pod.spec.node_name;
    let template = controller_of(state, &pod.metadata).and_then(|owner| owner.pod_template());
    let can_move = template.is_some_and(|(template, _)| template.spec.node_name.is_empty());
    let is_leaving = can_move && node(state, name).is_some_and(Node::is_shutting_down);
    match record.copy(name) {
        _ if *name == record.primary => false,
        Some(copy) if copy.is_current() => is_leaving || pod.metadata.is_deleting() && !serves(state, name),
        _ => can_move || pod.status.phase != PodPhase::Pending && !is_suspended(pod),
    }
}

/// True if a shutdown of its node has stopped the pod, which mounts its volumes anew before it runs again.
fn is_suspended(pod: &Pod) -> bool {
    let states = || pod.status.container_statuses.iter().map(|status| &status.state);
    let mut waiting = states().filter_map(|state| state.waiting.as_ref());
    waiting.any(|why| why.reason == Node::SHUTDOWN) && states().all(|state| state.running.is_none())
}

fn remove(ctx: &Context<'_>, pod: &Pod, record: &VolumeReplication, result: &mut Reconciled) {
    // Finalizers may keep the object.
    if pod.metadata.deletion_grace_period_seconds == Some(0) {
        return;
    }
    let why = format!(
        "Node {} can no longer write to its replicated volume, which node {} has",
        pod.spec.node_name, record.primary
    );
    let options = DeleteOptions {
        grace_seconds: Some(0),
        ..DeleteOptions::default()
    };
    result
        .events
        .push(EventNote::warning(pod, NAME, "VolumeFailover", &why));
    result.changes.extend([
        disrupted(pod, "VolumeFailover", why, ctx.now),
        Change::delete(&pod.clone().into(), options),
    ]);
}

/// The primary follows the pods. It leaves a node that is not ready when their tolerations have expired.
fn handover(
    ctx: &Context<'_>,
    record: &VolumeReplication,
    pods: &[&Pod],
    result: &mut Reconciled,
) -> Handover {
    let secondary = record
        .secondary()
        .filter(|copy| copy.is_current() && serves(ctx.state, &copy.node));
    let Some(secondary) = secondary else {
        return Handover::None;
    };
    let on = |name: &String| Vec::from_iter(pods.iter().filter(|pod| pod.spec.node_name == *name));
    let staying = on(&record.primary);
    let waiting = on(&secondary.node);
    let primary = match node(ctx.state, &record.primary) {
        None => return Handover::Urgent,
        // Its agent yields the volume once the pods have stopped.
        Some(node) if node.is_shutting_down() => return Handover::Planned,
        Some(_) if staying.is_empty() && waiting.is_empty() => return Handover::None,
        Some(node) if node.serves_volumes() && staying.is_empty() => return Handover::Planned,
        Some(node) if node.serves_volumes() => return Handover::None,
        Some(node) => node,
    };
    let deadlines: Option<Vec<_>> = staying
        .iter()
        .map(|pod| outage_deadline(ctx, primary, pod))
        .collect();
    match deadlines.map(|all| all.into_iter().max().unwrap_or(ctx.now)) {
        Some(due) if ctx.now < due => result.again_at(ctx.now, due),
        Some(_) if ctx.outages.is_widespread() => result.again_at(ctx.now, ctx.now.plus(AGAIN)),
        Some(_) => return Handover::Urgent,
        None => {}
    }
    Handover::None
}

/// True without a second copy, or if that is outdated and its node has been away for long, while the primary is there to be copied.
fn needs_new_copy(
    ctx: &Context<'_>,
    volume: &PersistentVolume,
    record: &VolumeReplication,
    result: &mut Reconciled,
) -> bool {
    let Some(secondary) = record.secondary() else {
        // A new copy would replace a retired one on the same node.
        return record.copies.len() == 1 || has_source(ctx.state, record);
    };
    let away = node(ctx.state, &secondary.node).filter(|node| !node.serves_volumes());
    let Some(away) = away.filter(|_| !secondary.is_current() && has_source(ctx.state, record)) else {
        return false;
    };
    let stated = volume
        .driver()
        .map(|(_, source)| source.attribute(StorageDriver::REBUILD_AFTER));
    let rebuild_after = stated.and_then(|text| duration::parse(text).ok());
    let ready = NodeCondition::find(&away.status.conditions, NodeConditionType::Ready);
    let since = ready.and_then(|ready| ready.last_transition_time);
    let due = since
        .unwrap_or_default()
        .plus(rebuild_after.unwrap_or(REBUILD_AFTER));
    if ctx.now < due {
        result.again_at(ctx.now, due);
    }
    due <= ctx.now
}

/// True if the primary's node is ready, and has reported a whole disk.
fn has_source(state: &State, record: &VolumeReplication) -> bool {
    let is_whole = |copy: &VolumeCopy| copy.observed.disk == CopyDisk::UpToDate && serves(state, &copy.node);
    record.copy(&record.primary).is_some_and(is_whole)
}

fn is_being_copied(state: &State, volume: &PersistentVolume) -> bool {
    state
        .volumes_on(volume.manager().unwrap_or_default())
        .any(|other| {
            other.status.data == VolumeData::Pending
                && other.metadata.annotations.get(well_known::COPY_OF) == Some(&volume.metadata.name)
        })
}

fn replicated<'a>(volumes: impl Iterator<Item = &'a PersistentVolume>) -> Vec<ObjectKey> {
    let volumes = volumes.filter(|volume| volume.replication().is_some());
    volumes.map(Resource::key).collect()
}
