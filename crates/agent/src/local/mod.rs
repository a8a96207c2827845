//! The local API: lets authorized users of the machine see pods and logs and shut the node down, also while no server can be reached.

mod service;
mod socket;

use std::{path::Path, sync::Arc};

use skep_agent_node::{
    Link, NodeHealth, NodeIdentity, Outbox, Roster,
    config::{AgentConfig, local_socket},
};
use skep_grpc::local_server::LocalServer;
use tokio_stream::wrappers::UnixListenerStream;

use crate::{alerts::AlertMonitor, shutdown::Shutdown, streams::Streams};

/// The handles used by the local API.
pub(crate) struct Handles {
    pub(crate) config: Arc<AgentConfig>,
    pub(crate) identity: Arc<NodeIdentity>,
    pub(crate) health: Arc<NodeHealth>,
    pub(crate) outbox: Arc<Outbox>,
    pub(crate) link: Arc<Link>,
    pub(crate) roster: Arc<Roster>,
    pub(crate) alert_monitor: Arc<AlertMonitor>,
    pub(crate) shutdown: Arc<Shutdown>,
    pub(crate) streams: Arc<Streams>,
}

/// Serves on the socket in the data directory, for ever. If the socket cannot be created, the agent runs without it.
pub(crate) async fn serve(handles: Arc<Handles>) {
    let path = local_socket(&handles.config.data_dir);
    let error = match serve_at(&handles, &path).await {
        Ok(()) => "the listener has ended".to_owned(),
        Err(error) => error.to_string(),
    };
    tracing::warn!(%error, "the local API is not available on {}", path.display());
    std::future::pending::<()>().await;
}

async fn serve_at(
    handles: &Arc<Handles>,
    path: &Path,
) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
    let (listener, _file) = socket::bind(path)?;
    let service = LocalServer::new(service::LocalService::new(Arc::clone(handles)));
    tonic::transport::Server::builder()
        .add_service(service)
        .serve_with_incoming(UnixListenerStream::new(listener))
        .await?;
    Ok(())
}
