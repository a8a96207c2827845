//! Exec, attach and port-forward: upgrades a request to WebSocket or SPDY, and relays its streams to a pod.
//!
//! | client | exec and attach | port-forward |
//! |---|---|---|
//! | kubectl up to 1.29 | SPDY | SPDY |
//! | kubectl from 1.30 | WebSocket, `v5.channel.k8s.io` | SPDY, from 1.31 within WebSocket |
//! | browsers, Python, JavaScript | WebSocket, `v4.channel.k8s.io` | the same |

mod channels;
mod handshake;
mod one_way;
mod options;
mod pod;
pub mod spdy;
mod transport;

use std::sync::Arc;

use bytes::Bytes;
use futures::{future::BoxFuture, stream::BoxStream};
use http::{Request, Response};
use skep_proto::{ExecInput, ExecOutput};
use tonic::Status;

pub(crate) use self::{
    handshake::is_websocket,
    one_way::{log, watch},
};
use self::{
    handshake::{Handshake, Protocol},
    pod::{Command, Ports},
};
use crate::query::Query;

/// Messages to a pod; the first says what the stream is for.
pub type Inputs = BoxStream<'static, Result<ExecInput, Status>>;

/// A pod's answers; dropping them ends the stream.
pub type Outputs = BoxStream<'static, Result<ExecOutput, Status>>;

/// Opens a stream to a pod. Port-forward calls it for each connection.
pub type Connect = Arc<dyn Fn(Inputs) -> BoxFuture<'static, Result<Outputs, Status>> + Send + Sync>;

/// The target in the path of a request.
#[derive(Clone, Debug)]
pub struct Target {
    /// The pod's namespace.
    pub namespace: String,
    /// The pod's name.
    pub pod: String,
    /// The last segment of the path.
    pub subresource: Subresource,
}

/// The subresources of pods that are streams.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Subresource {
    /// Runs a command in a container.
    Exec,
    /// Connects to a container's main process.
    Attach,
    /// Connects to TCP ports.
    PortForward,
}

/// Answers an authorized request with `101 Switching Protocols`, and serves the connection in a task.
///
/// # Errors
/// If the request asks for no supported upgrade, its options are invalid, or the container cannot be reached.
pub async fn serve<B>(
    request: Request<B>,
    target: Target,
    connect: Connect,
) -> Result<Response<Bytes>, Status> {
    let mut request = request.into_parts().0;
    let query = Query::parse(request.uri.query().unwrap_or_default());
    let supported = match target.subresource {
        Subresource::PortForward => &handshake::PORT_FORWARD,
        Subresource::Exec | Subresource::Attach => &handshake::COMMAND,
    };
    let (handshake, response) = Handshake::accept(&mut request, supported)?;
    if target.subresource == Subresource::PortForward {
        let ports = Ports { target, connect };
        match handshake.protocol {
            Protocol::Spdy => handshake.spawn(|transport| spdy::forward(transport, ports)),
            Protocol::Channels(dialect) => {
                let numbers = options::ports(&query)?;
                handshake.spawn(move |transport| channels::forward(transport, dialect, ports, numbers));
            }
        }
    } else {
        let command = Command::start(&connect, target, &query).await?;
        match handshake.protocol {
            Protocol::Spdy => handshake.spawn(|transport| spdy::exec(transport, command)),
            Protocol::Channels(dialect) => {
                handshake.spawn(move |transport| channels::exec(transport, dialect, command));
            }
        }
    }
    Ok(response)
}
