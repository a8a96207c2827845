//! Streams the logs of containers.

use std::sync::Arc;

use futures::{
    TryStreamExt,
    future::{pending, ready},
};
use skep_api::Time;
use skep_deploy_fleet::copy::{LogName, OpenedCopy};
use skep_proto::{LogChunk, LogsRequest, open_tunnel::Purpose, tunnel_up::Message};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

use super::{Target, answers, open_tunnel, relay::relay, target};
use crate::{
    clock::now,
    failure::Failure,
    streams::{self, Streams, tunnels::Tunnel},
};

/// Streams logs, through another server if that one holds the agent's session.
pub(crate) async fn logs(
    streams: &Arc<Streams>,
    request: LogsRequest,
) -> Result<ReceiverStream<Result<LogChunk, Status>>, Status> {
    let state = streams.replica.read(false).await?;
    let target = target::for_logs(&state, &named(&request), request.previous)?;
    if let Some(copy) = &streams.replica.copy {
        return Ok(from_copy(copy, &request, target)?);
    }
    if let Some(answer) = streams::logs_elsewhere(&streams.agents, &state, &target.node, &request).await {
        return answer;
    }
    drop(state);
    Ok(pull(streams, request, target).await?)
}

/// Streams logs from an agent with a session on this server.
pub(crate) async fn logs_here(
    streams: &Arc<Streams>,
    request: LogsRequest,
) -> Result<ReceiverStream<Result<LogChunk, Status>>, Failure> {
    let state = streams.replica.read(true).await?;
    let target = target::for_logs(&state, &named(&request), request.previous)?;
    drop(state);
    pull(streams, request, target).await
}

fn from_copy(
    copy: &OpenedCopy,
    request: &LogsRequest,
    target: Target,
) -> Result<ReceiverStream<Result<LogChunk, Status>>, Failure> {
    let name = LogName {
        namespace: target.namespace,
        pod: target.pod,
        container: target.container,
        previous: request.previous,
    };
    let tail = request.tail_lines.and_then(|lines| usize::try_from(lines).ok());
    let since = request
        .since_seconds
        .map(|seconds| Time::from_millis(now().as_millis().saturating_sub(seconds.saturating_mul(1000))));
    let text = copy.contents.logs.read(&name, tail, since, request.timestamps).ok_or_else(|| {
        Failure::BadRequest(format!("the copy of site {} lacks this log: the site has to share `logs`, or to be asked by `skep fleet ask`", copy.name))
    })?;
    let (out, chunks) = mpsc::channel(1);
    out.try_send(Ok(LogChunk {
        data: text.into_bytes(),
    }))
    .expect("the channel is empty");
    Ok(ReceiverStream::new(chunks))
}

fn named(request: &LogsRequest) -> target::Named<'_> {
    target::Named {
        namespace: &request.namespace,
        pod: &request.pod,
        container: &request.container,
    }
}

/// Transfers logs at the client's pace.
async fn pull(
    streams: &Arc<Streams>,
    mut request: LogsRequest,
    target: Target,
) -> Result<ReceiverStream<Result<LogChunk, Status>>, Failure> {
    request.namespace.clone_from(&target.namespace);
    request.container.clone_from(&target.container);
    let Tunnel { up, down } = open_tunnel(streams, &target, Purpose::Logs(request)).await?;
    let chunks = answers(up).try_filter_map(|answer| {
        ready(Ok(match answer {
            Message::Stdout(data) | Message::Stderr(data) => Some(LogChunk { data }),
            _ => None,
        }))
    });
    // The agent takes the end of its input for the end of the reader.
    let keep_open = async move {
        let _down = down;
        pending().await
    };
    Ok(relay(&streams.replica.shutdown, chunks, keep_open))
}
