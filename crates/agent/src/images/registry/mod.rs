//! The node's registry: resolves image names, fills the store, and serves it to the engine and on loopback.

mod digests;
mod endpoint;
mod pull;
mod resolver;

use std::{
    net::SocketAddr,
    sync::{Arc, OnceLock},
};

use skep_agent_runtime::Credentials;
use skep_image_registry::{Auth, Reference, Result, Source, serve::unprefixed};
use skep_image_transfer::Node;
use tokio::sync::RwLock;

pub(crate) use self::endpoint::serve;
use self::resolver::Resolver;

/// State shared by pulls, the endpoint and the collector.
pub(crate) struct Registry {
    node: Node,
    /// Set once the endpoint listens.
    address: OnceLock<SocketAddr>,
    /// Pulls hold it shared and a sweep exclusively, so no blob disappears before its import.
    pub(crate) blobs_in_use: RwLock<()>,
}

impl Registry {
    pub(crate) fn new(node: Node) -> Self {
        Self {
            node,
            address: OnceLock::new(),
            blobs_in_use: RwLock::default(),
        }
    }

    /// Strips the endpoint's address: a pod may name an image as `docker push` did.
    fn cluster_name(&self, image: &Reference) -> Result<Reference> {
        let is_own = |address: &SocketAddr| {
            [address.to_string(), format!("localhost:{}", address.port())]
                .iter()
                .any(|own| own == image.registry())
        };
        if self.address.get().is_some_and(is_own) {
            unprefixed(image)
        } else {
            Ok(image.clone())
        }
    }
}

/// The manifests and signatures that a pod with these credentials may read.
pub(crate) fn source(
    exchange: &skep_image_transfer::Node,
    credentials: Option<Credentials>,
) -> Arc<dyn Source> {
    Arc::new(Resolver::new(exchange.clone(), auth(credentials)))
}

/// Without a pull secret, the machine's credentials count, as with the kubelet.
fn auth(credentials: Option<Credentials>) -> Auth {
    credentials.map_or(
        Auth::Machine,
        |Credentials {
             username, password, ..
         }| Auth::Given(skep_image_registry::Credentials { username, password }),
    )
}
