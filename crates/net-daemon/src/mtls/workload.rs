//! The state that the connections of one proxy share.

use std::{net::IpAddr, sync::Arc, time::Duration};

use skep_api::mtls::SpiffeId;
use skep_net_ingress::MeshProxy;
use skep_net_kernel::Sockets;
use skep_net_plan::mesh::{Peer, Policy};
use skep_pki::WorkloadTls;
use tokio::{sync::watch, time::timeout};

use super::{Error, Node, flows::Flows};

/// How long a connection waits for a certificate or for the address of a pod that has just started.
const PROPAGATION: Duration = Duration::from_secs(5);

/// The facts and certificates of one proxy.
pub(crate) trait Cluster: Send + Sync + 'static {
    /// The identity of the proxy.
    fn id(&self) -> &SpiffeId;

    /// The current certificate of that identity.
    fn tls(&self) -> Option<WorkloadTls>;

    /// The owner of an address.
    fn peer(&self, address: IpAddr) -> Peer;

    /// The proxy for HTTP routes, once the cluster has one.
    fn routes(&self) -> Option<&Arc<MeshProxy>>;
    /// Signals that [`Cluster::tls`] or [`Cluster::peer`] may have new answers.
    fn changes(&self) -> watch::Receiver<()>;

    /// Reports a connection that failed because of the proxy.
    fn report(&self, error: &Error);
}

/// A pod, or the processes of a node.
pub(super) struct Workload {
    pub(super) node: Arc<Node>,
    pub(super) cluster: Box<dyn Cluster>,
    pub(super) sockets: Sockets,
    pub(super) policy: watch::Sender<Policy>,
    pub(super) flows: Flows,
}

impl Workload {
    pub(super) async fn tls(&self) -> Result<WorkloadTls, Error> {
        let tls = self.wait_for(|| self.cluster.tls()).await;
        tls.ok_or_else(|| Error::NoCertificate(self.cluster.id().clone()))
    }

    /// The owner of an address, as soon as it meets a condition.
    pub(super) async fn peer(&self, address: IpAddr, condition: impl Fn(&Peer) -> bool) -> Option<Peer> {
        self.wait_for(|| Some(self.cluster.peer(address)).filter(&condition))
            .await
    }

    async fn wait_for<T>(&self, find: impl Fn() -> Option<T>) -> Option<T> {
        let mut changes = self.cluster.changes();
        let waiting = async {
            loop {
                if let Some(found) = find() {
                    return Some(found);
                }
                changes.changed().await.ok()?;
            }
        };
        timeout(PROPAGATION, waiting).await.ok()?
    }
}
