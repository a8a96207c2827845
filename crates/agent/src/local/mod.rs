//! The local API: shows pods and logs to authorized users of the machine, also while no server can be reached.

mod service;
mod socket;

use std::{path::Path, sync::Arc};

use skep_grpc::local_server::LocalServer;
use tokio_stream::wrappers::UnixListenerStream;

use crate::shared::Shared;

pub(crate) use socket::path;

/// Serves on the socket in the data folder, for ever. If the socket cannot be created, the agent runs without it.
pub(crate) async fn serve(shared: Arc<Shared>) {
    let path = path(&shared.config.data_dir);
    let error = match serve_at(&shared, &path).await {
        Ok(()) => "the listener has ended".to_owned(),
        Err(error) => error.to_string(),
    };
    tracing::warn!(%error, "the local API is not available on {}", path.display());
    std::future::pending::<()>().await;
}

async fn serve_at(shared: &Arc<Shared>, path: &Path) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
    let (listener, _file) = socket::bind(path)?;
    let service = LocalServer::new(service::Door::new(Arc::clone(shared)));
    tonic::transport::Server::builder()
        .add_service(service)
        .serve_with_incoming(UnixListenerStream::new(listener))
        .await?;
    Ok(())
}
