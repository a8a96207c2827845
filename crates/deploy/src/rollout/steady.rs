//! Notices a release whose containers crash soon after their start. Without a readiness probe, they count as ready until then.

use std::time::Duration;

use anyhow::Context as _;
use futures::future::try_join_all;
use skep_api::{ApplicationObject, Kind};
use skep_client::{Context, ResourceId, reads};

use super::{Workload, explain, until_complete_is, within};

/// How long a workload has to stay ready; Nomad's `min_healthy_time` has the same default.
const STEADY: Duration = Duration::from_secs(10);
/// The same where only the exit code depends on it: enough for a program that fails at its start.
const STARTED: Duration = Duration::from_secs(3);

/// Waits until the ready workloads among `objects` that lack a readiness probe have stayed ready for a while. One that does not
/// has `timeout` to recover; 0 for no limit.
pub(crate) async fn until_steady(
    ctx: &Context,
    objects: &[ApplicationObject],
    timeout: Duration,
) -> anyhow::Result<()> {
    until_ready_for(ctx, objects, STEADY, timeout).await
}

/// As [`until_steady`], for a shorter while.
pub(crate) async fn until_started(
    ctx: &Context,
    objects: &[ApplicationObject],
    timeout: Duration,
) -> anyhow::Result<()> {
    until_ready_for(ctx, objects, STARTED, timeout).await
}

async fn until_ready_for(
    ctx: &Context,
    objects: &[ApplicationObject],
    period: Duration,
    timeout: Duration,
) -> anyhow::Result<()> {
    let ids = objects.iter().filter_map(|object| {
        let mut kinds = [Kind::Deployment, Kind::StatefulSet, Kind::DaemonSet].into_iter();
        let kind = kinds.find(|kind| object.is_of(*kind))?;
        Some(ResourceId::new(kind, &object.namespace, &object.name))
    });
    let limit = if timeout.is_zero() {
        timeout
    } else {
        timeout + period
    };
    let watches = ids.map(async |id| {
        let workload = reads::find(ctx, &id).await?.map(Workload::of).transpose()?;
        if !workload.as_ref().is_some_and(has_unprobed_pods) {
            return Ok(());
        }
        let steady = within(limit, stays_ready(ctx, &id, period)).await;
        if steady.is_err() {
            explain(ctx, &id).await;
        }
        steady.with_context(|| format!("the release is applied, but {id} does not stay ready"))
    });
    try_join_all(watches).await.map(drop)
}

async fn stays_ready(ctx: &Context, id: &ResourceId, period: Duration) -> anyhow::Result<()> {
    let mut is_announced = false;
    while let Ok(relapse) = tokio::time::timeout(period, until_complete_is(ctx, id, false)).await {
        relapse?;
        if !std::mem::replace(&mut is_announced, true) {
            ctx.warn(format_args!(
                "{id} has failed after its start: waiting until it stays ready, or until the timeout"
            ));
            explain(ctx, id).await;
        }
        until_complete_is(ctx, id, true).await?;
    }
    Ok(())
}

fn has_unprobed_pods(workload: &Workload) -> bool {
    let is_scaled_to_zero = workload.kind() != Kind::DaemonSet
        && workload
            .object
            .progress()
            .is_some_and(|progress| progress.desired == 0);
    let mut containers = workload.template.spec.containers.iter();
    !is_scaled_to_zero && containers.any(|container| container.readiness_probe.is_none())
}
