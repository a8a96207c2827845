//! Inspects a container: its state and, if it has exited, its termination message.

use std::sync::Arc;

use futures::StreamExt;
use skep_agent_node::{
    spec::{ContainerLabels, gate},
    volumes::Volumes,
};
use skep_agent_runtime::{
    Container, LogOptions, Output, RunState, Runtime, RuntimeError, blocking::blocking,
};
use skep_api::{Container as PodContainer, TerminationMessagePolicy, Time};

use super::{connect, connector::Connector, outcome::Observation};
use crate::pods::lifecycle::{Desired, HOLDER, Run};

/// Kubernetes' bounds on last words from a log.
const LOG_LINES_MAX: u64 = 80;
const LOG_BYTES_MAX: usize = 2048;

/// Inspects a container by its id.
pub(super) async fn inspect(
    connector: &Arc<Connector>,
    desired: &Desired,
    id: &str,
) -> Result<Observation, RuntimeError> {
    let Some(mut container) = connector.runtime.container(id).await? else {
        return Ok(Observation::Gone(id.to_owned()));
    };
    // Somebody may have restarted it, and with it its network.
    if connector.config.connects_pods()
        && desired.ending.is_none()
        && let Err(error) = connect::connect(connector, &desired.pod, &container).await
    {
        tracing::warn!(pod = %desired.pod.metadata.key(), %error, "cannot connect the pod to the network");
        connect::reset_if_held(connector, &mut container);
    }
    let seen = examine(&*connector.runtime, &connector.volumes, desired, &container).await;
    Ok(seen.map_or_else(
        || Observation::Gone(id.to_owned()),
        |(name, run)| Observation::Run(name, run),
    ))
}

/// The run that a container is; `None` where its labels are not those of a pod's.
pub(super) async fn examine(
    runtime: &dyn Runtime,
    volumes: &Volumes,
    desired: &Desired,
    container: &Container,
) -> Option<(String, Run)> {
    let labels = ContainerLabels::parse(&container.labels)?;
    let (name, mut run) = Run::of(container, &labels);
    if run.is_over() && name != HOLDER {
        let wanted = desired
            .containers()
            .map(|(container, _)| container)
            .find(|container| container.name == name);
        run.was_suspended = was_suspended(volumes, &labels, &run).await;
        run.termination_message =
            termination_message(runtime, volumes, &labels.pod_uid, wanted, &name, &run).await;
        if let Some(words) = gate::refusal(&run.termination_message) {
            run.state = not_started(words, run.ended());
            run.termination_message.clear();
        }
    }
    Some((name, run))
}

/// The state of a container whose command cannot be executed.
pub(super) fn not_started(why: &str, at: Time) -> RunState {
    RunState::Exited {
        code: 128,
        oom_killed: false,
        message: why.to_owned(),
        started: None,
        finished: at,
    }
}

async fn was_suspended(volumes: &Volumes, labels: &ContainerLabels, run: &Run) -> bool {
    let volumes = volumes.clone();
    let uid = labels.pod_uid.clone();
    let name = labels.container_name.clone();
    let id = run.id.clone();
    blocking(move || volumes.was_suspended(&uid, &name, &id)).await
}

async fn termination_message(
    runtime: &dyn Runtime,
    volumes: &Volumes,
    uid: &str,
    container: Option<&PodContainer>,
    name: &str,
    run: &Run,
) -> String {
    let owned = volumes.clone();
    let uid = uid.to_owned();
    let attempt = run.attempt;
    let file_of = name.to_owned();
    let words = blocking(move || owned.termination_message(&uid, &file_of, attempt)).await;
    let from_log = container.is_some_and(|container| {
        container.termination_message_policy == TerminationMessagePolicy::FallbackToLogsOnError
    });
    let failed = matches!(run.state, RunState::Exited { code, .. } if code != 0);
    if words.is_empty() && from_log && failed {
        log_tail(runtime, &run.id).await
    } else {
        words
    }
}

/// The end of its log; empty where it cannot be had.
async fn log_tail(runtime: &dyn Runtime, id: &str) -> String {
    let options = LogOptions {
        tail_lines: Some(LOG_LINES_MAX),
        ..LogOptions::default()
    };
    let Ok(mut log) = runtime.logs(id, &options).await else {
        return String::new();
    };
    let mut text = Vec::new();
    while let Some(Ok(Output::Stdout(bytes) | Output::Stderr(bytes))) = log.next().await {
        text.extend_from_slice(&bytes);
        let excess = text.len().saturating_sub(LOG_BYTES_MAX);
        text.drain(..excess);
    }
    String::from_utf8_lossy(&text).into_owned()
}
