//! Start-first replacement: a pod's replacement is ready before the pod is evicted. Used for draining and rebalancing.

use std::time::Duration;

use skep_api::{
    AccessMode, Condition, ConditionStatus, PersistentVolumeClaim, Pod, ReplicaSet, Resource, Time,
    well_known,
};
use skep_state::{Change, State};

use crate::{
    Replicated,
    attachment::has_networks,
    pods::{is_active, replaced_until},
    storage::holds_image_volume,
};

/// How long a mark for replacement lasts without a renewal.
const REPLACED_FOR: Duration = Duration::from_secs(300);

/// The state of a pod's replacement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Replacement {
    /// The replacement is ready: the pod may be evicted.
    Ready,
    /// No node has room for the replacement, or it cannot be created, so waiting is pointless. The reason, for people.
    Unschedulable(String),
    /// The replacement is not ready yet. What is missing, for people.
    Awaited(String),
}

/// The replica set that can replace the pod; `None` if the pod is not serving or has no replica set.
pub fn replaceable<'a>(state: &'a State, pod: &Pod) -> Option<Replicated<'a>> {
    // A replacement takes over the addresses of second interfaces, once the pod has ended.
    if has_networks(pod) {
        return None;
    }
    let serves = pod.is_ready() && !pod.metadata.is_deleting();
    // A replacement would write to the same volume at the same time.
    let mut claims = pod
        .claims()
        .filter_map(|key| state.get::<PersistentVolumeClaim>(&key));
    let is_replicated = |claim| {
        state
            .volume_of(claim)
            .is_some_and(|volume| volume.replication().is_some())
    };
    if claims.any(|claim| claim.spec.access_modes == [AccessMode::ReadWriteOnce] || is_replicated(claim))
        || holds_image_volume(state, pod)
    {
        return None;
    }
    Replicated::owning(state, pod)
        .filter(|set| serves && set.spec.replicas > 0 && !set.metadata.is_deleting())
}

/// Marks the pod for replacement, or renews the mark in time; `None` if that is not necessary.
pub fn keep_up(pod: &Pod, now: Time) -> Option<Change> {
    if replaced_until(pod).is_some_and(|until| until.since(now) > REPLACED_FOR / 2) {
        return None;
    }
    let mut marked = pod.clone();
    mark(&mut marked, now);
    Some(Change::update(marked))
}

/// Marks a pod for replacement.
pub(crate) fn mark(pod: &mut Pod, now: Time) {
    let until = now.plus(REPLACED_FOR).whole_secs().to_string();
    pod.metadata
        .annotations
        .insert(well_known::REPLACED_UNTIL.to_owned(), until);
}

/// The state of the replacement of a pod.
pub fn replacement(state: &State, set: &ReplicaSet, pod: &Pod, now: Time) -> Replacement {
    let available = |pod: &Pod| pod.is_available(set.spec.min_ready_seconds, now);
    let siblings = state
        .owned_by(&set.metadata.uid)
        .filter_map(|object| Pod::from_object(object));
    let pods: Vec<&Pod> = siblings.filter(|pod| is_active(pod)).collect();
    let wanted = usize::try_from(set.spec.replicas).unwrap_or(0);
    if pods.iter().filter(|pod| available(pod)).count() > wanted {
        return Replacement::Ready;
    }
    let new: Vec<&&Pod> = pods
        .iter()
        .filter(|one| one.metadata.name != pod.metadata.name && !available(one))
        .collect();
    if let Some((name, why)) = new.iter().find_map(|pod| is_unschedulable(pod)) {
        return Replacement::Unschedulable(format!("its replacement {name} finds no place: {why}"));
    }
    let failed = Condition::find(&set.status.conditions, "ReplicaFailure");
    match (new.first(), failed) {
        (Some(one), _) => Replacement::Awaited(format!(
            "its replacement {} is not available yet",
            one.metadata.name
        )),
        (None, Some(failed)) => {
            Replacement::Unschedulable(format!("its replacement cannot be made: {}", failed.message))
        }
        (None, None) => Replacement::Awaited(format!(
            "replica set {} is about to make its replacement",
            set.metadata.name
        )),
    }
}

fn is_unschedulable(pod: &Pod) -> Option<(&str, &str)> {
    let scheduled =
        Condition::find(&pod.status.conditions, "PodScheduled").filter(|_| pod.spec.node_name.is_empty())?;
    // A gated pod has not been tried yet.
    let refused = scheduled.status == ConditionStatus::False && scheduled.reason != "SchedulingGated";
    refused.then_some((&pod.metadata.name, &scheduled.message))
}

#[cfg(test)]
mod tests {
    use skep_api::Object;
    use skep_state::Entry;
    use skep_test_kit::{at, namespace, pod, replica_set, start};

    use super::*;

    fn state(objects: Vec<Object>) -> State {
        let mut state = State::default();
        let mut changes = vec![Change::create(namespace("default"))];
        changes.extend(objects.into_iter().map(Change::create));
        let entry = Entry {
            request_id: String::new(),
            sent: None,
            now: start(),
            changes,
        };
        assert!(state.apply(&entry).iter().all(Result::is_ok));
        state
    }

    fn describe(others: Vec<Pod>) -> String {
        let set = replica_set("web", 1).build();
        let old = pod("old").owned_by(&set).node("a").ready().build();
        let mut objects: Vec<Object> = vec![set.clone().into(), old.clone().into()];
        objects.extend(others.into_iter().map(Object::from));
        match replacement(&state(objects), &set, &old, at(60)) {
            Replacement::Ready => "ready".to_owned(),
            Replacement::Unschedulable(what) | Replacement::Awaited(what) => what,
        }
    }

    #[test]
    fn the_old_pod_goes_once_its_replacement_is_ready_or_cannot_be() {
        let set = replica_set("web", 1).build();
        let new = || pod("new").owned_by(&set);
        assert_eq!(
            describe(vec![]),
            "replica set web is about to make its replacement"
        );
        assert_eq!(
            describe(vec![new().node("b").running().build()]),
            "its replacement new is not available yet"
        );
        assert_eq!(describe(vec![new().node("b").ready().build()]), "ready");
        let stuck = new().condition("PodScheduled", ConditionStatus::False).build();
        assert_eq!(describe(vec![stuck]), "its replacement new finds no place: ");
    }

    #[test]
    fn pods_without_replica_set_are_not_replaced() {
        let alone = pod("alone").node("a").ready().build();
        assert!(replaceable(&state(vec![alone.clone().into()]), &alone).is_none());
    }

    #[test]
    fn a_replacement_is_requested_once_and_again_in_time() {
        let pod = pod("web").node("a").ready().build();
        let change = keep_up(&pod, at(0)).unwrap();
        let skep_state::Verb::Update(requested) = change.verb else {
            panic!()
        };
        let requested = Pod::from_object(&requested).unwrap();
        assert_eq!(keep_up(requested, at(60)), None);
        assert!(keep_up(requested, at(200)).is_some());
    }
}
