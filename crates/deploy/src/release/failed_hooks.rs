//! Adds the last lines of a failed Job to the release's failure, which the history keeps. A rollback deletes the Job with its log.

use std::time::Duration;

use skep_api::{Job, Kind, Pod, PodPhase, Resource};
use skep_client::{Context, ResourceId, errors, live};
use skep_deploy_plan::sync_order::HELM_HOOK;
use skep_proto::LogsRequest;

use super::session::is_transient;
use crate::support_bundle;

const LINES_MAX: i64 = 10;
/// Half of a release's message.
const CHARS_MAX: usize = 500;
/// A node that hangs does not hold up the rollback.
const TIMEOUT: Duration = Duration::from_secs(10);

/// For a Job or a Pod.
pub(super) async fn with_output(ctx: &Context, id: &ResourceId, failure: anyhow::Error) -> anyhow::Error {
    if is_transient(&failure) {
        return failure;
    }
    match tokio::time::timeout(TIMEOUT, last_lines(ctx, id)).await {
        Ok(Some(lines)) => failure.context(format!("{id} ended with \"{lines}\"")),
        _ => failure,
    }
}

/// For the hook that a failure of Helm names.
pub(super) async fn with_output_of_chart(
    ctx: &Context,
    namespace: &str,
    failure: anyhow::Error,
) -> anyhow::Error {
    let jobs = live::list_as::<Job>(ctx, namespace, "").await.unwrap_or_default();
    let pods = live::list_as::<Pod>(ctx, namespace, "").await.unwrap_or_default();
    let jobs = jobs
        .iter()
        .filter(|job| job.status.failed > 0)
        .map(|job| (Kind::Job, job.meta()));
    let pods = pods
        .iter()
        .filter(|pod| pod.status.phase == PodPhase::Failed)
        .map(|pod| (Kind::Pod, pod.meta()));
    // The namespace may have the hooks of other charts.
    let message = errors::message(&failure);
    let named = jobs
        .chain(pods)
        .filter(|(_, meta)| meta.annotations.contains_key(HELM_HOOK) && message.contains(&meta.name))
        .max_by_key(|(_, meta)| meta.creation_timestamp);
    match named {
        Some((kind, meta)) => with_output(ctx, &ResourceId::new(kind, namespace, &meta.name), failure).await,
        None => failure,
    }
}

/// Of the newest container that has failed; `None` if there is none, it has printed nothing, or the user may not read logs.
async fn last_lines(ctx: &Context, id: &ResourceId) -> Option<String> {
    let pods = live::list_as::<Pod>(ctx, &id.namespace, "").await.ok()?;
    let is_own = |pod: &&Pod| match id.kind {
        Kind::Pod => pod.metadata.name == id.name,
        kind => (pod.metadata.owner_references.iter())
            .any(|owner| owner.kind == kind.as_str() && owner.name == id.name),
    };
    let pod = pods
        .iter()
        .filter(is_own)
        .max_by_key(|pod| pod.metadata.creation_timestamp)?;
    let mut statuses = (pod.status.init_container_statuses.iter()).chain(&pod.status.container_statuses);
    let failed = statuses.find(|status| {
        status.restart_count > 0
            || status
                .state
                .terminated
                .as_ref()
                .is_some_and(|ended| ended.exit_code != 0)
    })?;
    let request = LogsRequest {
        namespace: id.namespace.clone(),
        pod: pod.metadata.name.clone(),
        container: failed.name.clone(),
        previous: failed.state.running.is_some(),
        tail_lines: Some(LINES_MAX),
        ..LogsRequest::default()
    };
    let log = support_bundle::log(ctx, request).await.ok()?;
    // Whole lines only: half of a secret would not be recognized, and so not be masked.
    let mut room = CHARS_MAX;
    let fits = |line: &&str| {
        room.checked_sub(line.chars().count() + 3)
            .map(|left| room = left)
            .is_some()
    };
    let mut lines = Vec::from_iter(
        log.lines()
            .rev()
            .map(str::trim)
            .filter(|line| !line.is_empty())
            .take_while(fits),
    );
    lines.reverse();
    (!lines.is_empty()).then(|| lines.join(" | "))
}
