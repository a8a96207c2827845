//! The manager's work on the node itself: its devices and settings, its proxies, and the bridges of earlier releases.

use std::{net::Ipv4Addr, sync::Arc, time::Duration};

use skep_agent_node::Bridge;
use skep_agent_runtime::RuntimeError;
use skep_api::{Node, ObjectKey};
use skep_net_kernel::{Error, NodeNetwork};

use super::NetworkManager;
use crate::{
    engine::leftovers,
    error::with_causes,
    network::{api_proxy::ApiProxy, mesh_error, overlap},
};

/// How often an unavailable engine is queried again for other users of the pods' addresses.
const ENGINE_EVERY: Duration = Duration::from_secs(1);

/// How often bridges of earlier releases are checked until they can be removed.
const BRIDGES_EVERY: Duration = Duration::from_secs(5);

/// How long the rules of the agent before stay in force if pods that it connected are not admitted again.
const CLAIM_TIMEOUT: Duration = Duration::from_secs(5);

/// Added to [`CLAIM_TIMEOUT`] for each pod, whose containers the engine has to inspect first.
const CLAIM_TIMEOUT_PER_POD: Duration = Duration::from_millis(20);

impl NetworkManager {
    /// Has the node prepared again if its additional blocks have changed. They come from the same facts as the routes to other
    /// nodes, so no block is both local and remote.
    pub(super) fn follow_blocks(&mut self) {
        let key = ObjectKey::cluster(&self.handles.config.node_name);
        let blocks = self.handles.network.with_facts(|facts| {
            Vec::from_iter(
                facts
                    .get::<Node>(&key)
                    .into_iter()
                    .flat_map(Node::additional_blocks),
            )
        });
        if blocks != self.additional {
            self.additional = blocks;
            self.is_prepared = false;
            self.has_rules = false;
        }
    }

    /// Prepares the node, unless it is prepared.
    pub(super) async fn prepare(&mut self, block: &str) -> Result<(), Error> {
        if self.is_prepared {
            return Ok(());
        }
        let dataplane = Arc::clone(&self.handles.network.dataplane);
        let node = self.node(block);
        dataplane.prepare(&node).await?;
        if self.notices.is_none() {
            let found = dataplane.interfaces().await?;
            self.unclaimed = found.into_iter().map(|(name, _)| name).collect();
            self.claims
                .set(CLAIM_TIMEOUT + CLAIM_TIMEOUT_PER_POD * self.unclaimed.len() as u32);
            self.notices = Some(dataplane.notices().await?);
            overlap::report(&self.handles.events, &self.handles.network, &node).await;
        }
        self.handles.network.change().set_underlay(node.underlay());
        self.start_api_proxy(&node).await;
        self.handles.network.netd.prepare(node.gateway());
        self.is_prepared = true;
        Ok(())
    }

    /// A failure keeps pods from the API, but not from their network.
    async fn start_api_proxy(&mut self, node: &NodeNetwork) {
        let network = &self.handles.network;
        if self
            .api_proxy
            .as_ref()
            .is_none_or(|proxy| proxy.address.ip() != node.gateway())
        {
            match ApiProxy::start(network, node, &self.handles.link).await {
                Ok(proxy) => self.api_proxy = proxy,
                Err(error) => tracing::warn!(%error, "cannot listen for pods' connections to the API"),
            }
        }
        if let Some(proxy) = &self.api_proxy {
            network.change().set_api_port(proxy.address.port());
        }
    }

    /// Starts the proxy for mutual TLS of the node's own processes, if the facts call for it.
    pub(super) async fn follow_mesh(&mut self, block: &str) -> Result<(), Error> {
        let network = &self.handles.network;
        if !network.planner().lacks_mesh_proxy() {
            return Ok(());
        }
        // A simulated network carries no connections.
        if let Ok(None) = network.dataplane.listen((Ipv4Addr::LOCALHOST, 0).into()).await {
            return Ok(());
        }
        let port = network.netd.start_node_proxy().await.map_err(mesh_error)?;
        let gateway = self.node(block).gateway();
        network.change().set_mesh_proxy(gateway, port);
        Ok(())
    }

    pub(super) fn node(&self, block: &str) -> NodeNetwork {
        let planner = self.handles.network.planner();
        let settings = planner.settings();
        let address = self.handles.machine.address();
        NodeNetwork {
            owner: self.handles.identity.owner(),
            cluster: settings.pods,
            pods: block.parse().unwrap_or(settings.pods),
            additional: self.additional.clone(),
            services: settings.services,
            address: address.unwrap_or(Ipv4Addr::LOCALHOST.into()),
            vxlan: !settings.direct_routes,
            mtu_max: self.handles.config.pod_mtu,
            resolver: Some(settings.resolver(self.ipv6.primary)),
            ipv6: planner.ipv6(),
            primary: self.ipv6.primary,
        }
    }

    /// Finds other users of the block's addresses; `None` until the engine has answered.
    pub(super) fn check_leftovers(&mut self, block: &str) -> Option<Bridge> {
        if self.has_checked_leftovers {
            return Some(Bridge::Replaced);
        }
        let Some(result) = self.leftovers_result.take() else {
            if self.leftovers_check.is_empty() {
                let handle = Arc::clone(&self.handles.leftovers);
                let block = block.to_owned();
                self.leftovers_check
                    .spawn(async move { leftovers::clear_conflicts(&handle, &block).await });
            }
            return None;
        };
        match result {
            Ok(left) => {
                self.handles.addresses.borrow_network(None, &left.taken);
                if left.bridges {
                    self.bridges.set(BRIDGES_EVERY);
                }
                self.has_checked_leftovers = true;
                Some(Bridge::Replaced)
            }
            // The node's conditions report an unavailable engine anyway.
            Err(RuntimeError::Unavailable(_)) => {
                self.repair.set(ENGINE_EVERY);
                None
            }
            Err(error) => Some(Bridge::ReplacementFailed(error.to_string())),
        }
    }
}

/// The error with its causes, and a remedy if the kernel lacks a feature.
pub(super) fn explain(error: &Error) -> String {
    let words = with_causes(error);
    match error {
        Error::Missing { .. } => format!(
            "{words}; load its module or use another kernel, or start skep with --pod-network engine, which has neither Services \
             nor policies"
        ),
        _ => words,
    }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    #[test]
    fn a_feature_that_the_kernel_lacks_is_named_with_the_remedy() {
        let error = Error::Missing {
            feature: "veth interfaces (CONFIG_VETH)",
            without: "the network of pods",
        };
        expect![[r#"this kernel has no veth interfaces (CONFIG_VETH): the network of pods does not work; load its module or use another kernel, or start skep with --pod-network engine, which has neither Services nor policies"#]].assert_eq(&explain(&error));
    }
}
