//! The fields of the live object that a client's write preserves.

use skep_admission::keep_additions;
use skep_api::{
    Namespace, Object, PersistentVolumeClaim, Secret, VolumePhase, default::NAMESPACE_FINALIZER, rollout,
};
use skep_controllers::autoscaler::autoscaler_of;
use skep_state::State;

/// Copies server-set fields from the live object to the new one.
pub(super) fn carried_over(live: &Object, mut new: Object) -> Object {
    let old = live.meta();
    let meta = new.meta_mut();
    meta.uid.clone_from(&old.uid);
    meta.resource_version.clone_from(&old.resource_version);
    meta.generation = old.generation;
    meta.creation_timestamp = old.creation_timestamp;
    meta.deletion_timestamp = old.deletion_timestamp;
    meta.deletion_grace_period_seconds = old.deletion_grace_period_seconds;
    if meta.generate_name.is_empty() {
        meta.generate_name.clone_from(&old.generate_name);
    }
    meta.managed_fields.clone_from(&old.managed_fields);
    new.copy_status(live);
    match (live, &mut new) {
        (Object::Namespace(live), Object::Namespace(new)) => {
            new.spec.finalizers.clone_from(&live.spec.finalizers);
        }
        (Object::Node(live), Object::Node(new)) => {
            if new.spec.pod_cidr.is_empty() {
                new.spec.pod_cidr.clone_from(&live.spec.pod_cidr);
                new.spec.pod_cidrs.clone_from(&live.spec.pod_cidrs);
            }
            new.spec
                .additional_pod_cidrs
                .clone_from(&live.spec.additional_pod_cidrs);
        }
        (Object::Secret(live), Object::Secret(new)) => {
            let changed_at = live.metadata.annotations.get_key_value(Secret::CHANGED_AT);
            new.metadata
                .annotations
                .extend(changed_at.map(|(name, time)| (name.clone(), time.clone())));
        }
        (Object::Service(live), Object::Service(new)) => new.keep_allocated(live),
        (Object::PersistentVolumeClaim(live), Object::PersistentVolumeClaim(new)) => new.keep_binding(live),
        (Object::Pod(live), Object::Pod(new)) => {
            keep_additions(live, new);
            if new.spec.node_name.is_empty() {
                new.spec.node_name.clone_from(&live.spec.node_name);
            }
            if new.spec.ephemeral_containers.is_empty() {
                new.spec
                    .ephemeral_containers
                    .clone_from(&live.spec.ephemeral_containers);
            }
        }
        _ => {}
    }
    new
}

/// A bound volume goes only to a claim that waits for it and is named by its uid, as a populator does. Without its claim, another could
/// bind it while pods use it; with the uid of an exported manifest, it would be released and erased. Returns a warning for another claim.
pub(super) fn keep_claim(state: &State, live: &Object, new: &mut Object) -> Option<String> {
    let (Object::PersistentVolume(live), Object::PersistentVolume(new)) = (live, new) else {
        return None;
    };
    let stated = new.holder();
    let claim = stated
        .as_ref()
        .and_then(|(_, key)| state.get::<PersistentVolumeClaim>(key));
    let is_handed_over = claim.is_some_and(|claim| {
        let wanted = &claim.spec.volume_name;
        new.belongs_to(&claim.metadata)
            && (*wanted == live.metadata.name || wanted.is_empty() && claim.abandoned().is_none())
    });
    if live.status.phase != VolumePhase::Bound || is_handed_over {
        return None;
    }
    new.spec.claim_ref.clone_from(&live.spec.claim_ref);
    let ((_, stated), (_, kept)) = (stated?, live.holder()?);
    (stated != kept).then(|| {
        format!("spec.claimRef: the volume stays bound to {kept}: to hand it over, state the name and the uid of a claim without a volume")
    })
}

/// The size of an autoscaled workload stays, whether the manifest states one or has stopped doing so.
pub(super) fn after_apply(state: &State, live: &Object, new: &mut Object) {
    // The note is about the manifest before this one.
    new.meta_mut().annotations.remove(rollout::ROLLED_BACK);
    let is_marked = rollout::is_on(new.meta(), rollout::AUTOSCALED);
    let (before, after) = match (live, new) {
        (Object::Deployment(live), Object::Deployment(new)) => (live.spec.replicas, &mut new.spec.replicas),
        (Object::StatefulSet(live), Object::StatefulSet(new)) => (live.spec.replicas, &mut new.spec.replicas),
        (Object::ReplicaSet(live), Object::ReplicaSet(new)) => (live.spec.replicas, &mut new.spec.replicas),
        (Object::ReplicationController(live), Object::ReplicationController(new)) => {
            (live.spec.replicas, &mut new.spec.replicas)
        }
        _ => return,
    };
    // Zero replicas switch an autoscaler off, and a manifest may switch it off and on.
    if is_marked || (before > 0 && *after > 0 && autoscaler_of(state, live).is_some()) {
        *after = before;
    }
}

/// The progress of a rollout and the copies of a volume are the cluster's memory, which Kubernetes' clients do not know and would drop.
pub(super) fn own_status(live: &Object, new: &mut Object) {
    match (live, new) {
        (Object::PersistentVolume(live), Object::PersistentVolume(new)) => {
            new.status.replication.clone_from(&live.status.replication);
        }
        // A cloud's manager replaces the whole list, but the tunnels between nodes end at the agent's address.
        (Object::Node(live), Object::Node(new)) if live.has_cloud_manager() => {
            let reported = live.status.addresses.iter().filter(|one| one.is_reported());
            let added = new.status.addresses.iter().filter(|one| !one.is_reported());
            new.status.addresses = reported.chain(added).cloned().collect();
        }
        (Object::Deployment(live), Object::Deployment(new)) => {
            new.status.rollout.clone_from(&live.status.rollout);
        }
        (Object::StatefulSet(live), Object::StatefulSet(new)) => {
            new.status.rollout.clone_from(&live.status.rollout);
        }
        (Object::DaemonSet(live), Object::DaemonSet(new)) => {
            new.status.rollout.clone_from(&live.status.rollout);
        }
        _ => {}
    }
}

/// For a client that removes the finalizer for a namespace's contents: the objects that hold it. Kubernetes would forget them,
/// and they would come back with the next namespace of that name.
pub(super) fn why_held(state: &State, live: &Namespace, wanted: &[String]) -> Option<String> {
    const NAMED_MAX: usize = 3;
    if !live.metadata.is_deleting() || wanted.iter().any(|name| name == NAMESPACE_FINALIZER) {
        return None;
    }
    let kinds = state.stored_kinds().filter(|kind| kind.namespaced());
    let contents = kinds.flat_map(|kind| state.objects(kind, Some(&live.metadata.name)));
    let held = contents.filter_map(|object| {
        let meta = object.meta();
        Some(format!(
            "{} {} ({})",
            object.kind(),
            meta.name,
            meta.finalizers.first()?
        ))
    });
    let held = Vec::from_iter(held.take(NAMED_MAX)).join(", ");
    (!held.is_empty()).then(|| {
        format!(
            "spec.finalizers: the namespace stays until its objects are gone: remove the finalizers of {held}"
        )
    })
}

/// The finalizers that a client wants, with the one for the namespace's contents as it is: they must not outlive it.
pub(super) fn finalizers(live: &Namespace, mut wanted: Vec<String>) -> Vec<String> {
    let is_own = |name: &String| name == NAMESPACE_FINALIZER;
    wanted.retain(|name| !is_own(name));
    wanted.extend(live.spec.finalizers.iter().filter(|name| is_own(name)).cloned());
    wanted
}
