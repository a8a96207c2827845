//! Follows the cluster's setting for IPv6, as far as the machine allows.

use std::time::Duration;

use skep_api::Ipv6Prefix;
use skep_network::mesh;

use super::NetworkManager;
use crate::network::{Ipv6, timer::Timer};

/// How often a machine that cannot have IPv6 is checked again.
const CHECK_EVERY: Duration = Duration::from_secs(10);

/// The last check of the machine.
#[derive(Default)]
pub(super) struct Check {
    /// The cluster's prefix at that time; `None` if a check is due.
    made_for: Option<Option<Ipv6Prefix>>,
    obstacle: Option<String>,
    timer: Timer,
}

impl Check {
    /// Waits until it is time for another one.
    pub(super) async fn due(&mut self) {
        self.timer.expired().await;
        self.made_for = None;
    }

    pub(super) fn repeat(&mut self) {
        self.made_for = None;
    }
}

impl NetworkManager {
    /// Decides whether the node has IPv6; after a change, it has to be prepared again.
    pub(super) async fn choose_ipv6(&mut self, block: &str) {
        let network = &self.handles.network;
        let wanted = network.planner().facts().ipv6();
        if self.ipv6.made_for != Some(wanted) {
            let node = self.node(block);
            let obstacle = network.dataplane.ipv6_obstacle(&node, wanted).await;
            if obstacle.is_some() {
                self.ipv6.timer.set(CHECK_EVERY);
            }
            (self.ipv6.made_for, self.ipv6.obstacle) = (Some(wanted), obstacle);
        }
        let prefix = wanted.filter(|_| self.ipv6.obstacle.is_none());
        if network.planner().ipv6() != prefix {
            network.change().set_ipv6(prefix);
            (self.is_prepared, self.has_rules) = (false, false);
        }
    }

    /// Gives pods their addresses or takes them, once the rules stand.
    pub(super) async fn apply_ipv6(&mut self, is_fresh: bool) {
        let network = &self.handles.network;
        let (wanted, state) = {
            let planner = network.planner();
            let (facts, prefix) = (planner.facts(), planner.ipv6());
            let except = prefix
                .iter()
                .flat_map(|_| mesh::namespaces(facts))
                .cloned()
                .collect();
            (facts.ipv6(), Ipv6 { prefix, except })
        };
        let has_changed = network
            .ipv6
            .send_if_modified(|known| known.replace(state.clone()) != Some(state));
        if has_changed || is_fresh {
            for member in self.members.values() {
                // One pod does not hold up the node; the repair logs its error.
                if network.fit(member).await.is_err() {
                    self.cut_off.push(member.clone());
                }
            }
        }
        let obstacle = self.ipv6.obstacle.as_deref().unwrap_or_default();
        let is_news = self.handles.health.set_ipv6(wanted, obstacle);
        if is_news && wanted.is_some() && !obstacle.is_empty() {
            let message = format!("the node's pods have no IPv6: {obstacle}");
            tracing::warn!("{message}");
            self.handles.events.node(true, "IPv6Unavailable", message);
        }
    }
}
