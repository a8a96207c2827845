//! Selects the pods and containers for `skep logs`, `skep exec` and the like.

use std::cmp::Reverse;

use anyhow::{anyhow, bail};
use skep_api::{
    Condition, ConditionStatus, DaemonSet, Deployment, Job, Kind, Pod, PodPhase, ReplicaSet,
    ReplicationController, StatefulSet,
};
use skep_client::{Context, ResourceId, live};

/// Pod annotation: the default container.
const DEFAULT_CONTAINER: &str = "kubectl.kubernetes.io/default-container";

/// The pod itself, or the pods of a workload, the most suitable first.
///
/// # Errors
/// If the object does not exist, has no pods, or the server cannot be reached.
pub(super) async fn pods(ctx: &Context, id: &ResourceId) -> anyhow::Result<Vec<Pod>> {
    let mut pods = selected(ctx, id).await?;
    if pods.is_empty() {
        bail!("{id} has no pods: `skep describe {id}` says why");
    }
    pods.sort_by_key(rank);
    if id.kind == Kind::Job {
        // The last attempt has the most useful error.
        pods.sort_by_key(|pod| (pod.is_terminal(), Reverse(pod.metadata.creation_timestamp)));
    }
    Ok(pods)
}

/// The pod itself, or the pods of a workload, which may be none.
///
/// # Errors
/// If the object does not exist, or the server cannot be reached.
pub(super) async fn selected(ctx: &Context, id: &ResourceId) -> anyhow::Result<Vec<Pod>> {
    let selector = match id.kind {
        Kind::Pod => return Ok(vec![live::get_as::<Pod>(ctx, id).await?]),
        Kind::Deployment => live::get_as::<Deployment>(ctx, id).await?.spec.selector,
        Kind::ReplicaSet => live::get_as::<ReplicaSet>(ctx, id).await?.spec.selector,
        Kind::ReplicationController => live::get_as::<ReplicationController>(ctx, id)
            .await?
            .spec
            .label_selector(),
        Kind::StatefulSet => live::get_as::<StatefulSet>(ctx, id).await?.spec.selector,
        Kind::DaemonSet => live::get_as::<DaemonSet>(ctx, id).await?.spec.selector,
        Kind::Job => live::get_as::<Job>(ctx, id).await?.selector().into_owned(),
        kind => bail!("a {} has no pods", kind.singular()),
    };
    live::list_as::<Pod>(ctx, &id.namespace, &selector.to_string()).await
}

/// The most suitable pod; prints a note if there are others.
///
/// # Errors
/// As [`pods`].
pub(super) async fn one_pod(ctx: &Context, id: &ResourceId) -> anyhow::Result<Pod> {
    let mut pods = pods(ctx, id).await?;
    let pod = pods.swap_remove(0);
    if !pods.is_empty() {
        eprintln!("Found {} pods, using pod/{}", pods.len() + 1, pod.metadata.name);
    }
    Ok(pod)
}

/// Running before others, ready before unready, old before new.
pub(super) fn rank(pod: &Pod) -> impl Ord + use<> {
    let ready = Condition::find(&pod.status.conditions, "Ready").map(|condition| condition.status);
    (
        pod.metadata.is_deleting(),
        pod.status.phase != PodPhase::Running,
        ready != Some(ConditionStatus::True),
        pod.metadata.creation_timestamp,
        pod.metadata.name.clone(),
    )
}

/// The named container, or else the pod's default one; prints a note if there are others.
///
/// # Errors
/// If the pod has no container of this name.
pub(super) fn container(pod: &Pod, named: Option<&str>, quiet: bool) -> anyhow::Result<String> {
    let name = &pod.metadata.name;
    if let Some(named) = named {
        let found = pod.spec.container(named).map(|container| container.name.clone());
        return found.ok_or_else(|| {
            anyhow!(
                "container {named} is not valid for pod {name}: it has {}",
                all(pod)
            )
        });
    }
    let annotated = pod.metadata.annotations.get(DEFAULT_CONTAINER);
    if let Some(annotated) = annotated.filter(|annotated| pod.spec.container(annotated).is_some()) {
        return Ok(annotated.clone());
    }
    let first = pod
        .spec
        .containers
        .first()
        .ok_or_else(|| anyhow!("pod {name} has no containers"))?;
    if pod.spec.all_containers().count() > 1 && !quiet {
        eprintln!("Defaulted container \"{}\" out of: {}", first.name, all(pod));
    }
    Ok(first.name.clone())
}

/// `web, log, migrate (init)`.
fn all(pod: &Pod) -> String {
    let containers = pod.spec.containers.iter().map(|container| container.name.clone());
    let init = pod
        .spec
        .init_containers
        .iter()
        .map(|container| format!("{} (init)", container.name));
    let ephemeral = pod
        .spec
        .ephemeral_containers
        .iter()
        .map(|container| format!("{} (ephemeral)", container.name));
    containers
        .chain(init)
        .chain(ephemeral)
        .collect::<Vec<_>>()
        .join(", ")
}

#[cfg(test)]
mod tests {
    use skep_test_kit::{at, pod};

    use super::*;

    #[test]
    fn a_ready_pod_comes_first_and_the_oldest_of_those() {
        let mut pods = [
            pod("starting").build(),
            pod("young").ready().created(at(9)).build(),
            pod("old").ready().created(at(5)).build(),
            pod("ending").ready().deleting(at(9)).build(),
            pod("sick").running().build(),
        ];
        pods.sort_by_key(rank);
        let names: Vec<_> = pods.iter().map(|pod| pod.metadata.name.as_str()).collect();
        assert_eq!(names, ["old", "young", "sick", "starting", "ending"]);
    }

    #[test]
    fn a_container_is_the_one_named_annotated_or_first() {
        let plain = pod("web").sidecar("log", "1").init("migrate", "1").build();
        assert_eq!(container(&plain, None, true).unwrap(), "main");
        assert_eq!(container(&plain, Some("migrate"), true).unwrap(), "migrate");
        let error = container(&plain, Some("db"), true).unwrap_err().to_string();
        assert_eq!(
            error,
            "container db is not valid for pod web: it has main, log, migrate (init)"
        );
        let annotated = pod("web")
            .sidecar("log", "1")
            .annotation(DEFAULT_CONTAINER, "log")
            .build();
        assert_eq!(container(&annotated, None, true).unwrap(), "log");
    }
}
