//! The distribution API on loopback, for `docker pull`, `docker push` and other tools.

use std::{net::SocketAddr, sync::Arc, time::Duration};

use async_trait::async_trait;
use skep_image_registry::{
    Auth, Manifest, Reference, Result, Store,
    serve::{Catalog, Server},
};
use skep_image_transfer::Node;
use tokio::net::TcpListener;

use super::Resolver;
use crate::images::Images;

const BIND_RETRY: Duration = Duration::from_secs(60);

struct ClusterCatalog(Node);

/// Runs for ever. Pods do not depend on this port.
pub(crate) async fn serve(images: Arc<Images>, exchange: skep_image_transfer::Node, address: SocketAddr) {
    let listener = listen(address).await;
    if let Some(registry) = &images.registry {
        registry.address.get_or_init(|| address);
    }
    // Local users are anonymous: they must not borrow the machine's credentials.
    let source = Resolver::new(exchange.clone(), Auth::Anonymous);
    let catalog = ClusterCatalog(exchange.clone());
    match Box::pin(Server::new(Arc::new(source), Some(Arc::new(catalog))).run(listener)).await {}
}

async fn listen(address: SocketAddr) -> TcpListener {
    let mut bound = TcpListener::bind(address).await;
    if let Err(error) = &bound {
        tracing::info!(%address, %error, "`docker push` cannot reach this node until the address is free; see --registry-port");
    }
    loop {
        if let Ok(listener) = bound {
            return listener;
        }
        tokio::time::sleep(BIND_RETRY).await;
        bound = TcpListener::bind(address).await;
    }
}

#[async_trait]
impl Catalog for ClusterCatalog {
    fn store(&self) -> &Store {
        self.0.store()
    }

    async fn names(&self) -> Result<Vec<Reference>> {
        let entries = self.0.cluster()?.list().await?;
        let kept = entries
            .iter()
            .filter(|entry| entry.pinned || entry.pulled_by.is_empty());
        Ok(kept.filter_map(|entry| entry.reference.parse().ok()).collect())
    }

    async fn login(&self, password: &str) -> Result<()> {
        self.0.login(password).await
    }

    async fn publish(&self, name: &Reference, manifest: &Manifest, password: &str) -> Result<()> {
        self.0.publish(name, manifest.digest, password).await
    }
}
