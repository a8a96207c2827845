//! The state that the proxies of a node share: conntrack and the connection limits.

use std::{net::IpAddr, sync::Arc};

use skep_net_kernel::Conntrack;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::Error;

const CONNECTIONS_PER_LISTENER_MAX: usize = 4096;

const CONNECTIONS_PER_NODE_MAX: usize = 16_384;

/// The state that the proxies of a node share.
pub(crate) struct Node {
    /// The node's address in the pod CIDR; the proxies carry its family only.
    pub gateway: IpAddr,
    pub(super) conntrack: Conntrack,
    connections: Arc<Semaphore>,
}

impl Node {
    /// For the current network namespace.
    ///
    /// # Errors
    /// If connection tracking is not available.
    pub(crate) fn new(gateway: IpAddr) -> Result<Self, Error> {
        Ok(Self {
            gateway,
            conntrack: Conntrack::open()?,
            connections: Semaphore::new(CONNECTIONS_PER_NODE_MAX).into(),
        })
    }

    pub(super) fn admit(&self, open_at_listener: usize) -> Result<OwnedSemaphorePermit, Error> {
        if open_at_listener >= CONNECTIONS_PER_LISTENER_MAX {
            return Err(Error::TooMany(
                CONNECTIONS_PER_LISTENER_MAX,
                "a pod in each direction",
            ));
        }
        let permit = Arc::clone(&self.connections).try_acquire_owned();
        permit.map_err(|_| Error::TooMany(CONNECTIONS_PER_NODE_MAX, "a node"))
    }
}
