//! An agent's part in an upgrade of skep: orders come from the server of its session, reports go into the Node's status.

use std::{convert::Infallible, io, path::Path, sync::Arc, time::Duration};

use futures::{FutureExt, future::BoxFuture};
use skep_agent_node::{Connection, Link, NodeHealth, config::AgentConfig};
use skep_api::{Object, Struct, convert};
use skep_grpc::upgrades_client::UpgradesClient;
use skep_image_registry::Source;
use skep_proto::{FollowUpgradeRequest, UpgradeOrder};
use skep_upgrade::{Daemon, Feature, Finding, Host, Prober};
use tokio::sync::watch;
use tonic::Status;

use crate::{
    network::ingress::Ingress,
    session::{TunnelHandles, probe},
};

/// Delay after the stream of orders has ended within a session, as it does at once with an older server.
const RETRY_AFTER: Duration = Duration::from_secs(300);

/// The handles used by the upgrade task.
pub(crate) struct Handles {
    pub(crate) config: Arc<AgentConfig>,
    pub(crate) health: Arc<NodeHealth>,
    pub(crate) link: Arc<Link>,
    pub(crate) exchange: skep_image_transfer::Node,
    pub(crate) ingress: Arc<Ingress>,
    pub(crate) tunnel: Arc<TunnelHandles>,
}

/// Runs for ever. `node` is the Node as the agent reports it.
pub(crate) async fn run(handles: Arc<Handles>, host: Host, node: watch::Receiver<Struct>) {
    let (orders, received) = watch::channel(UpgradeOrder::default());
    let prober: Arc<dyn Prober> = handles.clone();
    host.add_prober(&prober);
    let agent = Agent { handles, node };
    let mut reports = host.reports();
    let reporting = async {
        while reports.changed().await.is_ok() {
            agent.handles.health.changed.notify_one();
        }
    };
    let has_server = !agent.handles.config.server_name.is_empty();
    tokio::select! {
        never = agent.keep_orders(&orders), if !has_server => match never {},
        never = skep_upgrade::follow(&host, &agent, received), if !has_server => match never {},
        never = skep_upgrade::accompany(&host, &agent), if has_server => match never {},
        () = reporting => {}
    }
}

impl Prober for Handles {
    fn probe<'a>(&'a self, feature: Feature, _scratch: &'a Path) -> BoxFuture<'a, Finding> {
        Box::pin(async move {
            match feature {
                Feature::Dns => probe::dns(&self.tunnel).await,
                Feature::Exec => probe::exec(&self.tunnel).await,
                Feature::Proxy => self.ingress.finding(),
                Feature::Pulls | Feature::Backups | Feature::Operations => Finding::Unused,
            }
        })
    }

    fn evidence(&self) -> BoxFuture<'_, Vec<Feature>> {
        probe::has_exec_worked(&self.tunnel)
            .map(|has_worked| Vec::from_iter(has_worked.then_some(Feature::Exec)))
            .boxed()
    }
}

struct Agent {
    handles: Arc<Handles>,
    node: watch::Receiver<Struct>,
}

impl Agent {
    /// Without a session the last order stands, so that a download from other nodes goes on.
    async fn keep_orders(&self, orders: &watch::Sender<UpgradeOrder>) -> Infallible {
        let mut upstream = self.handles.link.upstream();
        loop {
            let connection = upstream.borrow_and_update().connection.clone();
            let receiving = async {
                if let Some(connection) = connection
                    && let Err(status) = self.receive(connection, orders).await
                {
                    tracing::debug!(why = status.message(), "the stream of upgrade orders has ended");
                }
                tokio::time::sleep(RETRY_AFTER).await;
            };
            tokio::select! {
                () = receiving => {}
                Ok(()) = upstream.changed() => {}
            }
        }
    }

    async fn receive(
        &self,
        connection: Connection,
        orders: &watch::Sender<UpgradeOrder>,
    ) -> Result<(), Status> {
        let request = FollowUpgradeRequest {
            node_name: self.handles.config.node_name.clone(),
        };
        let mut stream = UpgradesClient::new(connection)
            .follow(request)
            .await?
            .into_inner();
        while let Some(order) = stream.message().await? {
            if *orders.borrow() != order {
                orders.send_replace(order);
            }
        }
        Ok(())
    }
}

impl Daemon for Agent {
    fn registry(&self) -> impl Source {
        self.handles.exchange.clone()
    }

    async fn is_ready(&self) -> bool {
        let node = convert::from_struct(self.node.borrow().clone());
        self.handles.link.is_up() && matches!(node, Ok(Object::Node(node)) if node.is_ready())
    }

    /// Any program rebuilds the checkpoint from the servers and the engine.
    async fn back_up(&self) -> io::Result<()> {
        Ok(())
    }
}
