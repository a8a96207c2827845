//! Forwards logs and exec requests to the server that holds the agent's session.

use std::{
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
};

use futures::{Stream, StreamExt, TryStreamExt, future::pending};
use skep_api::{Node, ObjectKey};
use skep_grpc::peer_client::PeerClient;
use skep_proto::{
    ExecInput, ExecOutput, LogChunk, LogsRequest, PingRequest, PingResponse, exec_output::Output,
};
use skep_state::State;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Status, transport::Channel};

use crate::{
    agent_registry::{Agents, SERVER_ANNOTATION},
    failure::Failure,
    streams::{
        Inputs,
        relay::{relay, until_last},
    },
};

/// Streams a container's logs through the server that holds the agent's session; `None` if that is this one, or unknown.
pub(crate) async fn logs_elsewhere(
    agents: &Arc<Agents>,
    state: &State,
    node: &str,
    request: &LogsRequest,
) -> Option<Result<ReceiverStream<Result<LogChunk, Status>>, Status>> {
    let mut peer = holder(agents, state, node).await?;
    Some(match peer.logs(request.clone()).await {
        Ok(answer) => Ok(relay(
            &agents.replica.shutdown,
            answer.into_inner().map_err(peer_error),
            pending(),
        )),
        Err(status) => Err(peer_error(status)),
    })
}

/// As [`logs_elsewhere`], for a ping.
pub(crate) async fn ping_elsewhere(
    agents: &Agents,
    state: &State,
    node: &str,
    request: &PingRequest,
) -> Option<Result<PingResponse, Status>> {
    let answer = holder(agents, state, node).await?.ping(request.clone()).await;
    Some(answer.map(tonic::Response::into_inner).map_err(peer_error))
}

/// Opens a stream to a pod through the server that holds the agent's session. Returns the input if that is this
/// server, or unknown.
pub(crate) async fn exec_elsewhere(
    agents: &Arc<Agents>,
    state: &State,
    node: &str,
    start: ExecInput,
    input: Inputs,
) -> Result<Result<ReceiverStream<Result<ExecOutput, Status>>, Status>, Inputs> {
    let Some(mut peer) = holder(agents, state, node).await else {
        return Err(input);
    };
    let input = futures::stream::iter([start]).chain(UntilError(input));
    Ok(match peer.exec(input).await {
        Ok(answer) => {
            // Released servers end a stream that is cut with OK.
            let outputs = until_last(answer.into_inner().map_err(peer_error), is_exit);
            Ok(relay(&agents.replica.shutdown, outputs, pending()))
        }
        Err(status) => Err(peer_error(status)),
    })
}

/// True for the last message of a complete answer.
fn is_exit(answer: &ExecOutput) -> bool {
    matches!(answer.output, Some(Output::ExitCode(_)))
}

/// A client's messages until it aborts. A named type, because rustc cannot prove a call with boxed combinators to be `Send`.
struct UntilError(Inputs);

impl Stream for UntilError {
    type Item = ExecInput;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<ExecInput>> {
        self.0.poll_next_unpin(context).map(|message| message?.ok())
    }
}

async fn holder(agents: &Agents, state: &State, node: &str) -> Option<PeerClient<Channel>> {
    session_holder(agents, state, node).await.map(PeerClient::new)
}

/// The server that holds the session of a node's agent, if it is another one.
pub(crate) async fn session_holder(agents: &Agents, state: &State, node: &str) -> Option<Channel> {
    let peers = agents.membership.peers.as_ref()?;
    if agents.sessions.has(node) {
        return None;
    }
    let node = state.get::<Node>(&ObjectKey::cluster(node))?;
    let id: u64 = node.metadata.annotations.get(SERVER_ANNOTATION)?.parse().ok()?;
    if id == agents.replica.store.server_id() {
        return None;
    }
    let members = agents.replica.store.members().await;
    let address = members
        .into_iter()
        .find(|status| status.member.id == id)?
        .member
        .address;
    peers.calls(&address).ok()
}

/// Errors of the other server are passed on; a failed connection gets a message of our own.
fn peer_error(status: Status) -> Status {
    match std::error::Error::source(&status) {
        None => status,
        Some(_) => Failure::Unavailable(format!(
            "the server that the node's agent talks to cannot be reached: {}",
            status.message()
        ))
        .into(),
    }
}
