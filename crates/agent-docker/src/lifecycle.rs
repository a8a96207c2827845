//! Starts, stops, removes and lists containers.

use std::{
    collections::{BTreeMap, HashMap},
    time::Duration,
};

use bollard::{
    Docker as Client,
    errors::Error,
    models::ContainerSummary,
    query_parameters::{
        ListContainersOptionsBuilder, RemoveContainerOptionsBuilder, StartContainerOptions,
        StopContainerOptionsBuilder, WaitContainerOptionsBuilder,
    },
};
use futures::{StreamExt, TryStreamExt, stream};
use skep_agent_runtime::{Container, ContainerId, RunState, RuntimeError};

use super::{convert, error, survivors};

/// Additional time for the engine to notice and report an exit after the grace period.
const STOP_MARGIN: Duration = Duration::from_secs(60);
/// Timeout for a removal started by somebody else.
const REMOVAL_MAX: Duration = Duration::from_secs(30);
/// The most concurrent inspections.
const PARALLEL_INSPECTIONS: usize = 8;
/// How long a list waits for the inspection of a container that has not started.
const INSPECT_CREATED_TIMEOUT: Duration = Duration::from_secs(2);
/// The same for a running one, whose summary lacks more.
const INSPECT_RUNNING_TIMEOUT: Duration = Duration::from_secs(10);
/// runc's message if it may not set the OOM score, and for a few other early failures.
const EARLY_FAILURE: &str = "can't get final child's PID from pipe";

/// A shared shim exits with its last container, also while the next one is joining it. The next try gets a new shim.
const SHIM_TRIES: u32 = 3;

pub(super) async fn start(client: &Client, id: &str) -> Result<(), RuntimeError> {
    let mut tries = 1;
    loop {
        match client.start_container(id, None::<StartContainerOptions>).await {
            Ok(_) => return Ok(()),
            Err(failure) if tries < SHIM_TRIES && error::is_shim_gone(&failure) => tries += 1,
            Err(failure) => return Err(explain(client, id, error::from(failure)).await),
        }
    }
}

/// Distinguishes a refused OOM score from other failures, which the message alone does not.
async fn explain(client: &Client, id: &str, failure: RuntimeError) -> RuntimeError {
    match failure {
        RuntimeError::Engine(message) if message.contains(EARLY_FAILURE) => {
            let found = client.inspect_container(id, None).await.ok();
            let score = found.and_then(|container| container.host_config?.oom_score_adj);
            if score.is_some_and(|score| score < 0) {
                RuntimeError::OomScore(message)
            } else {
                RuntimeError::Engine(message)
            }
        }
        other => other,
    }
}

pub(super) async fn stop(client: &Client, id: &str, grace: Duration) -> Result<(), RuntimeError> {
    // The client's default timeout would cut a long grace period short.
    let client = client.clone().with_timeout(grace + STOP_MARGIN);
    let seconds = grace.as_secs() + u64::from(grace.subsec_nanos() > 0);
    let options = StopContainerOptionsBuilder::new()
        .t(i32::try_from(seconds).unwrap_or(i32::MAX))
        .build();
    unless_gone(client.stop_container(id, Some(options)).await.map(drop))
}

pub(super) async fn remove(client: &Client, id: &str) -> Result<(), RuntimeError> {
    let options = RemoveContainerOptionsBuilder::new().force(true).v(true).build();
    match client.remove_container(id, Some(options)).await {
        Err(failure) if error::status(&failure) == Some(409) => removed_by_other(client, id, failure).await,
        other => unless_gone(other),
    }
}

/// Waits until a removal in progress has ended.
async fn removed_by_other(client: &Client, id: &str, failure: Error) -> Result<(), RuntimeError> {
    let options = WaitContainerOptionsBuilder::new().condition("removed").build();
    let mut wait = client.wait_container(id, Some(options));
    let ended = tokio::time::timeout(REMOVAL_MAX, async { while wait.next().await.is_some() {} }).await;
    match (ended, client.inspect_container(id, None).await) {
        (Ok(()), Err(gone)) if error::is_not_found(&gone) => Ok(()),
        _ => Err(error::from(failure)),
    }
}

pub(super) async fn find(client: &Client, id: &str) -> Result<Option<Container>, RuntimeError> {
    match client.inspect_container(id, None).await {
        Ok(found) => Ok(Some(survivors::settle(convert::container(found)).await)),
        Err(failure) if error::is_not_found(&failure) => Ok(None),
        Err(failure) => Err(error::from(failure)),
    }
}

/// The engine's list lacks exit codes, so each container is inspected, unless it is `known` in its listed state.
pub(super) async fn list(
    client: &Client,
    filters: &HashMap<String, Vec<String>>,
    known: &BTreeMap<ContainerId, Container>,
) -> Result<Vec<Container>, RuntimeError> {
    let options = ListContainersOptionsBuilder::new()
        .all(true)
        .filters(filters)
        .build();
    let found = client.list_containers(Some(options)).await.map_err(error::from)?;
    let inspections = stream::iter(found)
        .map(|summary| inspect_listed(client, summary, known))
        .buffered(PARALLEL_INSPECTIONS);
    inspections
        .try_filter_map(async |container| Ok(container))
        .try_collect()
        .await
}

/// An inspection hangs for as long as the container's start or end does, as on a dead network disk. The summary then stands in:
/// a container that is missing from a list counts as removed.
async fn inspect_listed(
    client: &Client,
    summary: ContainerSummary,
    known: &BTreeMap<ContainerId, Container>,
) -> Result<Option<Container>, RuntimeError> {
    let Some(id) = summary.id.clone() else {
        return Ok(None);
    };
    let listed = convert::summary(summary);
    if let Some(known) = known.get(&id).filter(|known| is_current(known, listed.as_ref())) {
        return Ok(Some(known.clone()));
    }
    let Some(listed) = listed else {
        return find(client, &id).await;
    };
    let limit = match listed.state {
        RunState::Created => INSPECT_CREATED_TIMEOUT,
        _ => INSPECT_RUNNING_TIMEOUT,
    };
    let inspected = tokio::time::timeout(limit, find(client, &id)).await;
    inspected.unwrap_or_else(|_| {
        tracing::warn!(
            container = listed.name,
            "the engine is slow to inspect the container; using its summary"
        );
        Ok(Some(listed))
    })
}

/// True if an earlier inspection agrees with the summary, of which an exited container has none.
fn is_current(known: &Container, listed: Option<&Container>) -> bool {
    match (&known.state, listed.map(|listed| &listed.state)) {
        (RunState::Running { .. }, Some(RunState::Running { .. })) => known.pid != 0,
        (RunState::Exited { .. }, None) => true,
        _ => false,
    }
}

pub(super) fn unless_gone(result: Result<(), Error>) -> Result<(), RuntimeError> {
    match result {
        Err(failure) if !error::is_not_found(&failure) => Err(error::from(failure)),
        _ => Ok(()),
    }
}
