//! Stops a workload, and starts one that is stopped or has ended. The workload remembers that it is stopped.

use futures::future::try_join_all;
use serde_json::{Value, json};
use skep_api::{
    Kind, Pod,
    merge::merge_patch,
    stack::{COMPLETED, SERVICE, is_held_back},
    well_known::OF_JOB,
};
use skep_client::{
    Context, errors, live,
    writes::{self, write_options},
};
use skep_deploy_plan::stack::words::name_of;
use skep_proto::Validation;

use super::{
    inventory::{self, Item},
    run_state::{STOPPED, has_ended, is_finished, is_stopped, replicas},
    status::Service,
};
use crate::execute::deletion::{delete, gone};

/// True if the service is stopped, or one of its pods has ended.
pub(super) fn is_idle(service: &Service) -> bool {
    is_stopped(&service.workload) || service.pods.iter().any(has_ended)
}

/// Has the pods of a workload end; does not wait for them.
pub(crate) async fn stop(ctx: &Context, workload: &Item) -> anyhow::Result<()> {
    if is_stopped(workload) || is_finished(workload) || replicas(workload) == Some(0) {
        return Ok(());
    }
    let spec = match workload.id.kind {
        Kind::Job => json!({"suspend": true}),
        Kind::DaemonSet => json!({"template": {"spec": {"nodeSelector": {STOPPED: "true"}}}}),
        _ => json!({"replicas": 0}),
    };
    mark(
        ctx,
        workload,
        Some(replicas(workload).unwrap_or(1).to_string()),
        spec,
    )
    .await
}

/// Undoes [`stop`], with these replicas or else the former ones.
pub(super) async fn resume(ctx: &Context, workload: &Item, replicas: Option<u64>) -> anyhow::Result<()> {
    let former = || workload.annotation(STOPPED)?.parse().ok();
    let spec = match workload.id.kind {
        Kind::Job => json!({"suspend": false}),
        Kind::DaemonSet => json!({"template": {"spec": {"nodeSelector": {STOPPED: null}}}}),
        _ => json!({"replicas": replicas.or_else(former).unwrap_or(1)}),
    };
    mark(ctx, workload, None, spec).await
}

async fn mark(ctx: &Context, workload: &Item, stopped: Option<String>, spec: Value) -> anyhow::Result<()> {
    let patch = json!({"metadata": {"annotations": {STOPPED: stopped}}, "spec": spec});
    live::merge(ctx, &workload.id, "", patch).await.map(drop)
}

/// Starts a workload that is stopped or whose `pods` have ended, with these replicas or else the former ones.
pub(crate) async fn start(
    ctx: &Context,
    workload: &Item,
    pods: &[&Item],
    replicas: Option<u64>,
) -> anyhow::Result<()> {
    replace_ended(ctx, &workload.id.namespace, &[workload], pods).await?;
    if is_stopped(workload) {
        resume(ctx, workload, replicas).await?;
    }
    Ok(())
}

/// Has the pods that have ended replaced by pods that run.
pub(super) async fn replace_ended_pods(
    ctx: &Context,
    stack: &str,
    services: &[&Service],
) -> anyhow::Result<()> {
    if services.is_empty() {
        return Ok(());
    }
    let workloads = Vec::from_iter(services.iter().map(|service| &service.workload));
    let pods = Vec::from_iter(services.iter().flat_map(|service| &service.pods));
    replace_ended(ctx, stack, &workloads, &pods).await
}

async fn remove(ctx: &Context, old: &Item) -> anyhow::Result<()> {
    delete(ctx, old, old.template().is_some()).await?;
    gone(ctx, old, &name_of(old)).await
}

async fn replace_ended(
    ctx: &Context,
    stack: &str,
    workloads: &[&Item],
    pods: &[&Item],
) -> anyhow::Result<()> {
    try_join_all(
        pods.iter()
            .filter(|pod| has_ended(pod))
            .map(|pod| remove(ctx, pod)),
    )
    .await?;
    // Only now: an ended pod would bring the annotation back.
    let is_named = |set: &Item| {
        workloads
            .iter()
            .any(|workload| set.label(SERVICE) == Some(&workload.id.name))
    };
    let sets = inventory::of_stack(ctx, &[Kind::ReplicaSet, Kind::StatefulSet], stack).await?;
    for set in sets
        .iter()
        .filter(|set| set.annotation(COMPLETED).is_some() && is_named(set))
    {
        match live::merge(
            ctx,
            &set.id,
            "",
            json!({"metadata": {"annotations": {COMPLETED: null}}}),
        )
        .await
        {
            Err(error) if !errors::is_not_found(&error) => return Err(error),
            _ => {}
        }
        // Until its gate is open, the successor looks like a pod that has ended.
        let selector = format!("{SERVICE}={}", set.label(SERVICE).unwrap_or_default());
        for pod in inventory::list(ctx, &[Kind::Pod], stack, &selector)
            .await?
            .iter()
            .filter(|pod| pod.get().is_some_and(is_held_back))
        {
            live::follow(ctx, &pod.id, async |pod: Option<&Value>| {
                let pod = pod.cloned().map(live::typed::<Pod>).transpose()?;
                Ok(pod.is_none_or(|pod| !is_held_back(&pod)).then_some(()))
            })
            .await?;
        }
    }
    Ok(())
}

/// Has the pods of a workload replaced, as by an update.
pub(crate) async fn replace_pods(ctx: &Context, workload: &Item) -> anyhow::Result<()> {
    if workload.id.kind == Kind::Job {
        return run_again(ctx, workload).await;
    }
    crate::rollout::restart(ctx, &workload.id, jiff::Timestamp::now().to_string())
        .await
        .map(drop)
}

/// Replaces a Job by an equal one, which runs from the beginning.
pub(super) async fn run_again(ctx: &Context, job: &Item) -> anyhow::Result<()> {
    let old = &job.object;
    let metadata = &job.object["metadata"];
    let copy = json!({
        "apiVersion": old["apiVersion"],
        "kind": old["kind"],
        "metadata": {"labels": metadata["labels"], "annotations": metadata["annotations"]},
        "spec": old["spec"],
    });
    let labels: Value = OF_JOB.into_iter().map(|label| (label, Value::Null)).collect();
    let fresh = json!({
        "metadata": {"name": job.id.name, "namespace": job.id.namespace, "labels": labels, "annotations": {STOPPED: null}},
        "spec": {"selector": null, "suspend": null, "template": {"metadata": {"labels": labels}}},
    });
    remove(ctx, job).await?;
    let options = write_options(Validation::Strict, false);
    writes::create(ctx, merge_patch(&copy, &fresh), options)
        .await
        .map(drop)
}
