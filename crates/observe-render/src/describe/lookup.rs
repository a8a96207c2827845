//! Looks up related objects.

use skep_api::{Deployment, Event, Kind, ObjectMeta, Pod, ReplicaSet, Resource, Time};
use skep_state::State;

/// The label that distinguishes the revisions of a deployment's pods.
const TEMPLATE_HASH: &str = "pod-template-hash";

/// Events about the object, oldest first. An event without uid applies to any object of the name.
pub(super) fn events<'a>(state: &'a State, kind: Kind, meta: &'a ObjectMeta) -> Vec<&'a Event> {
    let about = |event: &Event| {
        let object = &event.involved_object;
        object.kind == kind.as_str()
            && object.name == meta.name
            && (object.namespace == meta.namespace || meta.namespace.is_empty())
            && (object.uid.is_empty() || object.uid == meta.uid)
    };
    // Events of cluster-scoped objects may be in any namespace.
    let namespace = Some(meta.namespace.as_str()).filter(|namespace| !namespace.is_empty());
    let mut events: Vec<_> = state
        .list::<Event>(namespace)
        .filter(|event| about(event))
        .collect();
    events.sort_by_key(|event| last_seen(event));
    events
}

/// The sort key of events: their last occurrence.
pub(super) fn last_seen(event: &Event) -> (Option<Time>, u64) {
    (event.last_seen(), event.metadata.revision())
}

/// The object's dependents of one kind.
pub(super) fn dependents<'a, K: Resource>(state: &'a State, owner: &ObjectMeta) -> Vec<&'a K> {
    let mut found: Vec<&K> = state
        .owned_by(&owner.uid)
        .filter_map(|object| K::from_object(object))
        .collect();
    found.sort_by_key(|object| object.key());
    found
}

/// The replica set of the deployment's current template, and the older ones.
pub(super) fn replica_sets<'a>(
    state: &'a State,
    deployment: &Deployment,
) -> (Option<&'a ReplicaSet>, Vec<&'a ReplicaSet>) {
    let mut old = dependents::<ReplicaSet>(state, &deployment.metadata);
    let new = old
        .iter()
        .position(|replica_set| is_of_template(replica_set, deployment));
    (new.map(|index| old.remove(index)), old)
}

fn is_of_template(replica_set: &ReplicaSet, deployment: &Deployment) -> bool {
    let mut template = replica_set.spec.template.clone();
    if !deployment
        .spec
        .template
        .metadata
        .labels
        .contains_key(TEMPLATE_HASH)
    {
        template.metadata.labels.remove(TEMPLATE_HASH);
    }
    template.is_equivalent(&deployment.spec.template)
}

/// The node's pods that have not terminated, by namespace and name.
pub(super) fn pods_on<'a>(state: &'a State, node: &str) -> Vec<&'a Pod> {
    let mut pods: Vec<&Pod> = state.pods_on(node).filter(|pod| !pod.is_terminal()).collect();
    pods.sort_by_key(|pod| pod.key());
    pods
}
