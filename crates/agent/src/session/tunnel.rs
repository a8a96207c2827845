//! Streams to and from pods: the server requests one over the session, and the agent opens it.

use std::sync::Arc;

use skep_agent_node::{Machine, PodAddresses, Roster, config::AgentConfig};
use skep_agent_runtime::Runtime;
use skep_agent_storage::Storage;
use skep_proto::{TunnelDown, TunnelUp, tunnel_up::Message as Up};
use tokio::sync::mpsc;
use tonic::Streaming;

use crate::{images::Images, network::Network, streams::Streams};

/// The handles used by tunnels.
pub(crate) struct TunnelHandles {
    pub(crate) config: Arc<AgentConfig>,
    pub(crate) machine: Arc<Machine>,
    pub(crate) addresses: Arc<PodAddresses>,
    pub(crate) roster: Arc<Roster>,
    pub(crate) runtime: Arc<dyn Runtime>,
    pub(crate) storage: Arc<Storage>,
    pub(crate) images: Arc<Images>,
    pub(crate) exchange: skep_image_transfer::Node,
    pub(crate) network: Arc<Network>,
    pub(crate) streams: Arc<Streams>,
}

/// The agent's end of a stream.
pub(super) struct Tunnel {
    pub(super) handles: Arc<TunnelHandles>,
    pub(super) pod_uid: String,
    pub(super) up: mpsc::Sender<TunnelUp>,
    pub(super) down: Streaming<TunnelDown>,
}

/// Sends a message while [`Tunnel::down`] is in use; false where the other end has gone.
pub(super) async fn send(up: &mpsc::Sender<TunnelUp>, message: Up) -> bool {
    let message = Some(message);
    up.send(TunnelUp { message }).await.is_ok()
}

impl Tunnel {
    /// Sends a message; false where the other end has gone.
    pub(super) async fn send(&self, message: Up) -> bool {
        send(&self.up, message).await
    }

    /// Ends the stream once the server has taken in all of it; to drop it at once could cut off what is on its way.
    pub(super) async fn close(self) {
        let Self { up, mut down, .. } = self;
        drop(up);
        while let Ok(Some(_)) = down.message().await {}
    }
}
