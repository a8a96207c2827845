//! Finds a pod's containers and reads their logs, for requests through a server or the local socket.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use futures::{
    StreamExt,
    future::ready,
    stream::{self, BoxStream},
};
use skep_agent_node::{
    NodeIdentity, clock,
    spec::{ContainerLabels, label},
};
use skep_agent_runtime::{Container, ContainerId, LogOptions, Output, RunState, Runtime, RuntimeError};
use skep_proto::LogsRequest;

/// Finds the containers and logs of this node's pods.
pub(crate) struct Streams {
    pub(crate) identity: Arc<NodeIdentity>,
    pub(crate) runtime: Arc<dyn Runtime>,
}

/// Why a stream failed.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Refusal {
    /// `NotFound`, `BadRequest`, `ConnectionRefused`, `Unavailable` or `Internal`.
    pub(crate) reason: &'static str,
    /// The message, for people.
    pub(crate) message: String,
}

impl Refusal {
    pub(crate) fn new(reason: &'static str, message: impl Into<String>) -> Self {
        Self {
            reason,
            message: message.into(),
        }
    }

    /// Converts an engine error.
    pub(crate) fn engine(error: &RuntimeError) -> Self {
        let reason = match error {
            RuntimeError::NotFound(_) => "NotFound",
            RuntimeError::Invalid(_) => "BadRequest",
            RuntimeError::Unavailable(_) => "Unavailable",
            _ => "Internal",
        };
        Self::new(reason, error.to_string())
    }
}

/// Streams the log of a container's current or previous run.
pub(crate) async fn log(
    streams: &Streams,
    pod_uid: &str,
    request: &LogsRequest,
) -> Result<BoxStream<'static, Result<Bytes, Refusal>>, Refusal> {
    let runs = runs(streams, pod_uid, &request.container).await?;
    let run = choose(&runs, request)?;
    let since = request
        .since_seconds
        .and_then(|seconds| u64::try_from(seconds).ok());
    let now = clock::now();
    let options = LogOptions {
        follow: request.follow,
        tail_lines: request.tail_lines.and_then(|lines| u64::try_from(lines).ok()),
        since: since.map(|seconds| before(now, Duration::from_secs(seconds))),
        timestamps: request.timestamps,
    };
    let log = streams.runtime.logs(&run.id, &options).await;
    let log = log.map_err(|error| Refusal::engine(&error))?;
    let text = log.map(|chunk| match chunk {
        Ok(Output::Stdout(bytes) | Output::Stderr(bytes)) => Ok(bytes),
        Err(error) => Err(Refusal::engine(&error)),
    });
    if !request.follow || !matches!(run.state, RunState::Running { .. }) {
        return Ok(text.boxed());
    }
    let end = stream::once(check_exited(streams.runtime.clone(), run.id.clone()));
    Ok(text
        .chain(end.filter_map(|end| ready(end.err().map(Err))))
        .boxed())
}

/// An engine that shuts down ends the logs of running containers as if they were complete.
pub(crate) async fn check_exited(runtime: Arc<dyn Runtime>, id: ContainerId) -> Result<(), Refusal> {
    let container = runtime
        .container(&id)
        .await
        .map_err(|error| Refusal::engine(&error))?;
    match container.map(|container| container.state) {
        Some(RunState::Running { .. }) => Err(Refusal::new(
            "Unavailable",
            "the engine has ended the log, but the container still runs",
        )),
        _ => Ok(()),
    }
}

/// All containers of a pod in the engine, including its holder.
pub(crate) async fn containers(streams: &Streams, pod_uid: &str) -> Result<Vec<Container>, Refusal> {
    let mut labels = streams.identity.labels();
    labels.insert(label::POD_UID.to_owned(), pod_uid.to_owned());
    let all = streams.runtime.containers(&labels).await;
    all.map_err(|error| Refusal::engine(&error))
}

/// The current run of a container, which has to be running.
pub(crate) async fn running(
    streams: &Streams,
    pod_uid: &str,
    pod: &str,
    container: &str,
) -> Result<Container, Refusal> {
    let mut runs = runs(streams, pod_uid, container).await?.into_iter();
    let run = runs
        .find(|run| matches!(run.state, RunState::Running { .. }))
        .ok_or_else(|| {
            Refusal::new(
                "BadRequest",
                format!("container {container:?} in pod {pod:?} is not running"),
            )
        })?;
    if streams
        .runtime
        .storage()
        .is_some_and(|engine| engine.is_paused(&run.id))
    {
        let message = format!(
            "pod {pod:?} is paused while its volume is copied: try again when the backup or snapshot is done"
        );
        return Err(Refusal::new("BadRequest", message));
    }
    Ok(run)
}

/// The runs of a container, newest first. An empty name selects the pod's only container.
pub(crate) async fn runs(
    streams: &Streams,
    pod_uid: &str,
    container: &str,
) -> Result<Vec<Container>, Refusal> {
    let all = containers(streams, pod_uid).await?;
    let mut runs: Vec<(u32, String, Container)> = all
        .into_iter()
        .filter_map(|found| {
            let labels = ContainerLabels::parse(&found.labels)?;
            Some((labels.attempt, labels.container_name, found))
        })
        .filter(|(_, name, _)| !name.is_empty() && (container.is_empty() || name == container))
        .collect();
    let mut names: Vec<&str> = runs.iter().map(|(_, name, _)| name.as_str()).collect();
    names.sort_unstable();
    names.dedup();
    if names.len() > 1 {
        let message = format!(
            "the pod has several containers; name one of: {}",
            names.join(", ")
        );
        return Err(Refusal::new("BadRequest", message));
    }
    runs.sort_by_key(|(attempt, ..)| std::cmp::Reverse(*attempt));
    Ok(runs.into_iter().map(|(_, _, found)| found).collect())
}

fn choose<'a>(runs: &'a [Container], request: &LogsRequest) -> Result<&'a Container, Refusal> {
    let wanted = if request.previous {
        runs.get(1)
    } else {
        runs.first()
    };
    wanted.ok_or_else(|| {
        let container = &request.container;
        let pod = &request.pod;
        if request.previous && !runs.is_empty() {
            let message = format!("previous terminated container {container:?} in pod {pod:?} not found");
            return Refusal::new("NotFound", message);
        }
        let message =
            format!("container {container:?} in pod {pod:?} is waiting to start: it has no log yet");
        let reason = if request.previous {
            "NotFound"
        } else {
            "BadRequest"
        };
        Refusal::new(reason, message)
    })
}

fn before(now: skep_api::Time, ago: Duration) -> skep_api::Time {
    let millis = i64::try_from(ago.as_millis()).unwrap_or(i64::MAX);
    skep_api::Time::from_millis(now.as_millis().saturating_sub(millis))
}
