//! Graceful shutdown: first no new connections are accepted, then idle ones are closed, then all.

use std::{sync::atomic::Ordering::Relaxed, time::Duration};

use tokio::time::timeout;
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use crate::proxy::Proxy;

/// The stages of the shutdown.
#[derive(Clone, Debug, Default)]
pub(crate) struct Shutdown {
    /// No new connections; the next response on each connection closes it.
    pub(crate) started: CancellationToken,
    /// Idle connections are closed.
    pub(crate) idle: CancellationToken,
    /// All connections are closed.
    pub(crate) over: CancellationToken,
}

/// The time limits of a shutdown.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Notice {
    /// How long idle connections stay open. A client that sends a request at the moment of closing would lose it; within this
    /// time, it receives a response that announces the end of the connection.
    pub(crate) idle: Duration,
    /// The limit for requests in progress and upgraded connections.
    pub(crate) longest: Duration,
}

impl Shutdown {
    /// For one thread: it watches without disturbing others.
    pub(super) fn child(&self) -> Self {
        Self {
            started: self.started.child_token(),
            idle: self.idle.child_token(),
            over: self.over.child_token(),
        }
    }

    /// Returns once all connections have ended.
    pub(crate) async fn leave(&self, proxy: &Proxy, tasks: &TaskTracker, notice: Notice) {
        proxy.is_leaving.store(true, Relaxed);
        self.started.cancel();
        tasks.close();
        let ending = async {
            // Over at once where there are no connections.
            if timeout(notice.idle, tasks.wait()).await.is_err() {
                self.idle.cancel();
                tasks.wait().await;
            }
        };
        if timeout(notice.longest, ending).await.is_err() {
            tracing::warn!("{} connections closed at the drain deadline", tasks.len());
        }
        self.over.cancel();
    }
}
