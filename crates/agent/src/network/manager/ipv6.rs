//! Follows the cluster's setting for IPv6, as far as the machine allows.

use std::{net::IpAddr, time::Duration};

use skep_api::{Ipv6Prefix, PrimaryFamily};
use skep_net_plan::mesh;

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
    /// The cluster's, unless the machine cannot have IPv6.
    pub(super) primary: PrimaryFamily,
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
        let primary = prefix.map_or_default(|_| network.planner().facts().primary());
        if network.planner().ipv6() != prefix || self.ipv6.primary != primary {
            self.ipv6.primary = primary;
            network.change().set_ipv6(prefix);
            (self.is_prepared, self.has_rules) = (false, false);
        }
    }

    /// Fails on a machine without IPv6 in a cluster without IPv4.
    pub(super) fn has_primary_family(&self) -> Result<(), String> {
        let is_needed = self.handles.network.planner().facts().primary().is_ipv6();
        let obstacle = self.ipv6.obstacle.as_ref().filter(|_| is_needed);
        obstacle.map_or(Ok(()), |obstacle| {
            Err(format!("the cluster has IPv6 only, but {obstacle}"))
        })
    }

    /// Gives pods their addresses or takes them, once the rules stand.
    pub(super) async fn apply_ipv6(&mut self, is_fresh: bool) {
        let network = &self.handles.network;
        let (wanted, is_only, state) = {
            let planner = network.planner();
            let primary = self.ipv6.primary;
            let facts = planner.facts();
            let prefix = planner.ipv6();
            let is_dual = prefix.is_some() && !primary.is_ipv6();
            let state = Ipv6 {
                prefix,
                primary,
                gateway: match planner.own_address().map(|own| primary.address(own)) {
                    Some(IpAddr::V6(gateway)) => Some(gateway),
                    _ => None,
                },
                except: mesh::namespaces(facts).take_while(|_| is_dual).cloned().collect(),
            };
            (facts.ipv6(), facts.primary().is_ipv6(), state)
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
        let health_changed = self.handles.health.set_ipv6(wanted, is_only, obstacle);
        if health_changed && wanted.is_some() && !obstacle.is_empty() {
            let message = format!("the node's pods have no IPv6: {obstacle}");
            tracing::warn!("{message}");
            self.handles.events.node(true, "IPv6Unavailable", message);
        }
        let lacks_ipv4 = self
            .handles
            .machine
            .address()
            .is_some_and(|address| address.is_ipv6());
        if (health_changed || is_fresh) && wanted.is_none() && lacks_ipv4 {
            let message = "the node's address is of IPv6, but its pods and Services have IPv4 only, and may not reach the outside or be \
                           reached from there: run `skep ipv6 on` or `skep ipv6 only`";
            self.handles.events.node(true, "IPv6Needed", message.to_owned());
        }
    }
}
