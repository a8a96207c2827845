//! As under Compose, a stopped service of a stack does not keep its ports of the nodes.

use skep_api::{
    DaemonSet, Deployment, Job, ObjectKey, ObjectMeta, Resource, Service, StatefulSet,
    marks::{SERVICE, STACK, STOPPED},
};
use skep_state::{State, StateEvent};

use crate::pods::versions;

/// True if the Service publishes a service that `skep stack stop` has stopped, and that has not been scaled since.
pub(super) fn is_stopped(state: &State, service: &Service) -> bool {
    let meta = &service.metadata;
    let Some(name) = meta
        .labels
        .get(SERVICE)
        .filter(|_| meta.labels.contains_key(STACK))
    else {
        return false;
    };
    let key = ObjectKey::new(&meta.namespace, name);
    let is_marked = |meta: &ObjectMeta| meta.annotations.contains_key(STOPPED);
    state
        .get::<Deployment>(&key)
        .is_some_and(|one| is_marked(one.meta()) && one.spec.replicas == 0)
        || state
            .get::<StatefulSet>(&key)
            .is_some_and(|one| is_marked(one.meta()) && one.spec.replicas == 0)
        || state
            .get::<DaemonSet>(&key)
            .is_some_and(|one| is_marked(one.meta()))
        || state.get::<Job>(&key).is_some_and(|one| is_marked(one.meta()))
}

/// The Service with the published ports of a workload that is or was stopped.
pub(super) fn woken_by(event: &StateEvent) -> Option<ObjectKey> {
    published::<Deployment>(event)
        .or_else(|| published::<StatefulSet>(event))
        .or_else(|| published::<DaemonSet>(event))
        .or_else(|| published::<Job>(event))
}

fn published<K: Resource>(event: &StateEvent) -> Option<ObjectKey> {
    let (before, after) = versions::<K>(event)?;
    let mut metas = [before, after].into_iter().flatten().map(Resource::meta);
    let meta = metas.find(|meta| meta.annotations.contains_key(STOPPED))?;
    Some(ObjectKey::new(
        &meta.namespace,
        format!("{}-published", meta.name),
    ))
}
