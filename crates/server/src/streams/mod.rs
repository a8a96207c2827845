//! Logs, exec, attach, port-forward and copy: connects clients through tunnels to the agent of the pod's node.

mod blob;
mod exec;
mod forward;
mod image;
mod logs;
mod ping;
mod process;
mod relay;
mod target;
pub(crate) mod tunnels;
mod volume;

use std::{sync::Arc, time::Duration};

use futures::{Stream, StreamExt, future::ready};
use skep_proto::{
    OpenTunnel, TunnelError, TunnelUp, error_messages::UNKNOWN_PURPOSE, open_tunnel::Purpose,
    tunnel_up::Message as Up,
};
use tonic::{Code, Status, Streaming};

pub(crate) use self::forward::{exec_elsewhere, logs_elsewhere, ping_elsewhere, session_holder};
use self::{target::Target, tunnels::Tunnels};
use crate::{agent_registry::Agents, failure::Failure, replica::Replica, streams::tunnels::Tunnel};
pub(crate) use blob::blob_here;
pub(crate) use exec::{exec, exec_here};
pub(crate) use logs::{logs, logs_here};
pub(crate) use ping::{ping, ping_ends, ping_here};
pub(crate) use tunnels::Inputs;
pub(crate) use volume::volume_node;

/// Timeout for the agent to open a tunnel.
const OPEN_TIMEOUT: Duration = Duration::from_secs(10);

/// Opens streams to pods and nodes, on whichever server their agent is connected to.
pub(crate) struct Streams {
    pub replica: Arc<Replica>,
    pub agents: Arc<Agents>,
    pub tunnels: Tunnels,
    /// The admission webhooks whose last call has failed, and that are called again until they answer.
    pub failing_webhooks: std::sync::Mutex<std::collections::BTreeSet<String>>,
}

/// Requests a tunnel from the agent of the pod's node, and waits until it is open.
async fn open_tunnel(streams: &Arc<Streams>, target: &Target, purpose: Purpose) -> Result<Tunnel, Failure> {
    let node = &target.node;
    let mut awaited = streams.tunnels.expect();
    let open = OpenTunnel {
        tunnel_id: awaited.id().to_owned(),
        pod_uid: target.pod_uid.clone(),
        purpose: Some(purpose),
    };
    let opening = async {
        if streams.agents.sessions.request_tunnel(node, open).await {
            awaited.opened().await
        } else {
            None
        }
    };
    match tokio::time::timeout(OPEN_TIMEOUT, opening).await {
        Ok(Some(tunnel)) => Ok(tunnel),
        Ok(None) => Err(Failure::Unavailable(format!(
            "the agent of node \"{node}\" is not connected"
        ))),
        Err(_) => {
            let secs = OPEN_TIMEOUT.as_secs();
            Err(Failure::Unavailable(format!(
                "the agent of node \"{node}\" did not answer within {secs} s"
            )))
        }
    }
}

/// An agent's messages, up to the exit code that ends every complete answer, or else up to an error.
fn answers(up: Streaming<TunnelUp>) -> impl Stream<Item = Result<Up, Status>> + Send {
    let messages = up.filter_map(|received| {
        ready(match received.map(|up| up.message) {
            Ok(Some(Up::Error(error))) => Some(Err(failed(error))),
            Ok(message) => message.map(Ok),
            Err(status) => Some(Err(relay::cut(&format!(
                "the agent broke off: {}",
                status.message()
            )))),
        })
    });
    relay::until_last(messages, |message| matches!(message, Up::ExitCode(_)))
}

/// Converts an agent's error for the client.
fn failed(error: TunnelError) -> Status {
    if error.message == UNKNOWN_PURPOSE {
        return Status::unimplemented(
            "the node's agent is too old for this request: upgrade skep on that node",
        );
    }
    let code = match error.reason.as_str() {
        "NotFound" => Code::NotFound,
        "BadRequest" => Code::InvalidArgument,
        "ConnectionRefused" => Code::FailedPrecondition,
        "NoRoom" => Code::ResourceExhausted,
        "TryAgain" => Code::Aborted,
        "Unavailable" => Code::Unavailable,
        _ => Code::Internal,
    };
    let detail = skep_proto::ErrorDetail {
        reason: error.reason,
        message: error.message,
        ..Default::default()
    };
    skep_grpc::status::with_detail(code, detail)
}
