//! Takes a pod out of its services before its processes are signalled: clients go elsewhere meanwhile, on all nodes.

use std::{
    net::{IpAddr, Ipv4Addr},
    time::Duration,
};

use skep_net_plan::facts::{Endpoint, Slice};
use tokio::sync::watch;

use super::Network;

/// Nodes that do not answer by then are not waited for.
const DRAIN_MAX: Duration = Duration::from_secs(2);

/// How far the network is. Revisions begin at 1.
#[derive(Debug, Default)]
pub(super) struct Revisions {
    /// Of the facts that this node knows.
    pub(super) known: watch::Sender<u64>,
    /// Of the rules that all nodes have.
    pub(super) settled: watch::Sender<u64>,
}

impl Network {
    /// Waits until no node sends new connections to this address; not at all for a pod that no service has.
    pub(crate) async fn drain(&self, address: Ipv4Addr) {
        drop(tokio::time::timeout(DRAIN_MAX, self.is_out(address.into())).await);
    }

    async fn is_out(&self, address: IpAddr) {
        let mut known = self.revisions.known.subscribe();
        let revision = loop {
            known.mark_unchanged();
            match self.revision_without(address) {
                Some(revision) => break revision,
                // The sender lives as long as this does.
                None => drop(known.changed().await),
            }
        };
        let mut settled = self.revisions.settled.subscribe();
        drop(settled.wait_for(|settled| *settled >= revision).await);
    }

    /// A revision in which no service sends new connections to this address or its IPv6 counterpart; `None` while one does.
    fn revision_without(&self, address: IpAddr) -> Option<u64> {
        let planner = self.planner();
        let facts = planner.facts();
        let addresses = Vec::from_iter(
            facts
                .ipv6()
                .map(|prefix| prefix.address(address))
                .into_iter()
                .chain([address]),
        );
        let mut services = addresses
            .iter()
            .flat_map(|address| facts.services_with(*address))
            .peekable();
        if services.peek().is_none() {
            return Some(0);
        }
        let endpoints = services
            .flat_map(|service| facts.slices(service))
            .flat_map(|slice: &Slice| &slice.endpoints);
        let mut own = endpoints.filter(|endpoint| addresses.contains(&endpoint.address));
        (!own.any(takes_connections)).then(|| *self.revisions.known.borrow())
    }
}

fn takes_connections(endpoint: &Endpoint) -> bool {
    endpoint.conditions.ready != Some(false) && endpoint.conditions.terminating != Some(true)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use serde_json::json;
    use skep_agent_node::config::AgentConfig;
    use skep_net_kernel::Memory;
    use tokio::time::Instant;

    use super::*;

    const POD: Ipv4Addr = Ipv4Addr::new(10, 0, 0, 2);

    fn network() -> Arc<Network> {
        let (network, _) = Network::new(&AgentConfig::default(), Arc::new(Memory::default()));
        Arc::new(network)
    }

    /// The pod is an endpoint of a service, in this state.
    fn learn(network: &Network, revision: u64, ready: bool) {
        let slice = json!({
            "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice",
            "metadata": { "name": "web-1", "namespace": "default", "labels": { "kubernetes.io/service-name": "web" } },
            "addressType": "IPv4",
            "endpoints": [{ "addresses": [POD], "conditions": { "ready": ready, "terminating": !ready } }],
        });
        let slice = serde_json::from_value(slice).expect("a slice");
        network.change().set(&slice);
        network.revisions.known.send_replace(revision);
    }

    #[tokio::test(start_paused = true)]
    async fn a_pod_ends_once_all_nodes_have_taken_it_out() {
        let network = network();
        learn(&network, 5, true);
        let waits = Arc::clone(&network);
        let waits = tokio::spawn(async move { waits.is_out(POD.into()).await });
        tokio::time::sleep(DRAIN_MAX).await;
        learn(&network, 7, false);
        network.settle(6);
        tokio::time::sleep(DRAIN_MAX).await;
        assert!(!waits.is_finished());
        network.settle(7);
        waits.await.unwrap();
    }

    #[tokio::test(start_paused = true)]
    async fn nodes_that_do_not_answer_are_not_waited_for_long() {
        let network = network();
        let begin = Instant::now();
        learn(&network, 5, true);
        network.drain(POD).await;
        assert_eq!(begin.elapsed(), DRAIN_MAX);
    }

    #[tokio::test(start_paused = true)]
    async fn a_pod_that_no_service_has_does_not_wait() {
        let network = network();
        let begin = Instant::now();
        network.revisions.known.send_replace(5);
        network.drain(POD).await;
        assert_eq!(begin.elapsed(), Duration::ZERO);
    }
}
