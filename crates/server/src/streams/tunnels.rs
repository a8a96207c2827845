//! Tunnels: streams for logs and exec that agents open at the server's request.

use std::{
    collections::HashMap,
    fmt::Write,
    sync::{Arc, Mutex},
};

use futures::stream::BoxStream;
use skep_proto::{ExecInput, TunnelDown, TunnelUp};
use skep_sys::Locked;
use tokio::sync::{mpsc, oneshot};
use tonic::{Status, Streaming};

/// A client's messages, over any protocol. The first one says what the stream is for; an error aborts it.
pub(crate) type Inputs = BoxStream<'static, Result<ExecInput, Status>>;

/// The most messages buffered in a tunnel; beyond that the sender waits.
pub(crate) const TUNNEL_MESSAGES: usize = 16;

/// The server's end of an open tunnel.
pub(crate) struct Tunnel {
    /// Messages from the agent.
    pub up: Streaming<TunnelUp>,
    /// Messages to the agent.
    pub down: mpsc::Sender<Result<TunnelDown, Status>>,
}

/// Tunnels that were requested and are not open yet.
#[derive(Clone, Default)]
pub(crate) struct Tunnels(Arc<Mutex<HashMap<String, oneshot::Sender<Tunnel>>>>);

/// A requested tunnel; dropping it cancels the request.
pub(crate) struct PendingTunnel {
    id: String,
    tunnels: Tunnels,
    opened: oneshot::Receiver<Tunnel>,
}

impl Tunnels {
    /// Registers a tunnel under a new unguessable id.
    pub(crate) fn expect(&self) -> PendingTunnel {
        let id = random_id();
        let (open, opened) = oneshot::channel();
        self.0.locked().insert(id.clone(), open);
        PendingTunnel {
            id,
            tunnels: self.clone(),
            opened,
        }
    }

    /// Hands an opened tunnel to the call that requested it.
    ///
    /// # Errors
    /// If nobody waits for this id any more.
    pub(crate) fn open(&self, id: &str, tunnel: Tunnel) -> Result<(), Box<Status>> {
        let waiting = self.0.locked().remove(id);
        let nobody = || Box::new(Status::not_found("nobody waits for this tunnel any more"));
        waiting.ok_or_else(nobody)?.send(tunnel).map_err(|_| nobody())
    }
}

impl PendingTunnel {
    /// The id that the agent has to use for the tunnel.
    pub(crate) fn id(&self) -> &str {
        &self.id
    }

    /// Waits until the agent has opened the tunnel; `None` if the request was dropped.
    pub(crate) async fn opened(&mut self) -> Option<Tunnel> {
        (&mut self.opened).await.ok()
    }
}

impl Drop for PendingTunnel {
    fn drop(&mut self) {
        self.tunnels.0.locked().remove(&self.id);
    }
}

fn random_id() -> String {
    let bytes: [u8; 16] = rand::random();
    bytes.iter().fold(String::with_capacity(32), |mut id, byte| {
        write!(id, "{byte:02x}").expect("a string takes all");
        id
    })
}
