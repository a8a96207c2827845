//! The name servers that a pod has chosen itself.

use std::{
    net::IpAddr,
    os::fd::{AsFd, OwnedFd},
    sync::Arc,
    time::Duration,
};

use futures::future::select_ok;
use tokio::time::{sleep, timeout};

use super::{Question, cache::CachedAnswer, exchange, forwarder::ANSWER_TIMEOUT};

/// As many as `resolv.conf` holds. A single server is tried as often, since packets get lost.
const TRIES: u32 = 3;
const STAGGER: Duration = Duration::from_secs(1);

/// Queries leave from the pod's network namespace, so its policies, routes and VPN apply. Answers are not cached.
#[derive(Clone, Debug)]
pub struct PodServers {
    /// In the order in which they are asked.
    pub addresses: Vec<IpAddr>,
    /// The pod's network namespace.
    pub namespace: Arc<OwnedFd>,
}

impl PodServers {
    pub(crate) async fn query(&self, question: &Question) -> Option<CachedAnswer> {
        self.addresses.first()?;
        let attempt = async |turn: u32, server: IpAddr| {
            sleep(STAGGER * turn).await;
            exchange::query((server, 53).into(), question, Some(self.namespace.as_fd())).await
        };
        let mut attempts = Vec::new();
        for (turn, server) in (0..TRIES).zip(self.addresses.iter().cycle()) {
            attempts.push(Box::pin(attempt(turn, *server)));
        }
        let (answer, _) = timeout(ANSWER_TIMEOUT, select_ok(attempts)).await.ok()?.ok()?;
        Some(CachedAnswer {
            answer: Arc::new(answer),
            age: 0,
        })
    }
}
