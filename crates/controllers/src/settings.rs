//! Cluster-wide settings that controllers use.

use std::{net::Ipv4Addr, time::Duration};

use skep_api::Cidr;
use skep_scheduler::Scoring;

use crate::ServiceRanges;

/// The number of missed heartbeats after which a lease expires.
const BEATS_A_LEASE: u32 = 4;

/// The target rate of heartbeats per second, over all nodes.
const NODES_A_SECOND: usize = 500;

/// Heartbeat intervals are multiples of this, so that agents need no new one whenever a node is added.
const HEARTBEAT_STEP_SECS: usize = 5;
const HEARTBEAT_MIN_SECS: u64 = 10;
const HEARTBEAT_MAX_SECS: u64 = 60;

/// Cluster-wide settings that controllers use.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    /// IPv4 range of the pods, from which each node gets a block; default `10.244.0.0/16`.
    pub cluster_cidr: Cidr,
    /// Prefix length of a node's block; default 24.
    pub node_cidr_prefix: u8,
    /// The addresses and ports of Services.
    pub services: ServiceRanges,
    /// Lease duration of nodes: a node that is silent for longer counts as lost. Longer in large clusters; default 40 s.
    pub node_lease: Duration,
    /// How long pods tolerate a node that is not ready or lost, unless they state it themselves; `None` for ever, default
    /// 30 s.
    pub default_toleration: Option<Duration>,
    /// The most terminated pods that are kept; default 1000.
    pub terminated_pods_max: usize,
    /// The most pods that a workload gets beyond the capacity of all nodes; default 5,000.
    pub excess_pods_max: usize,
    /// How long events are kept; default 1 h.
    pub event_ttl: Duration,
    /// The most events that are kept; default 10,000.
    pub events_max: usize,
    /// Scoring for nodes without a pool, and for pools that state none; default spread.
    pub scoring: Scoring,
    /// Settings of the rebalancer.
    pub rebalancing: Rebalancing,
}

/// Settings of the rebalancer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rebalancing {
    /// Opt-out instead of opt-in: if true, all namespaces take part except those annotated `skep.io/rebalance: "false"`; by
    /// default only those annotated `"true"`.
    pub everywhere: bool,
    /// The most moves started per minute; default 6.
    pub per_minute: usize,
    /// The most moves in progress; default 2.
    pub at_once: usize,
}

impl Default for Rebalancing {
    fn default() -> Self {
        Self {
            everywhere: false,
            per_minute: 6,
            at_once: 2,
        }
    }
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            cluster_cidr: Cidr {
                address: Ipv4Addr::new(10, 244, 0, 0).into(),
                prefix: 16,
            },
            node_cidr_prefix: 24,
            services: ServiceRanges {
                cluster_ips: Cidr {
                    address: Ipv4Addr::new(10, 96, 0, 0).into(),
                    prefix: 12,
                },
                node_ports: 30000..=32767,
            },
            node_lease: Duration::from_secs(40),
            default_toleration: Some(Duration::from_secs(30)),
            terminated_pods_max: 1000,
            excess_pods_max: 5000,
            event_ttl: Duration::from_secs(60 * 60),
            events_max: 10_000,
            scoring: Scoring::default(),
            rebalancing: Rebalancing::default(),
        }
    }
}

impl Settings {
    /// The lease duration in a cluster of this many nodes.
    pub fn lease(&self, nodes: usize) -> Duration {
        self.node_lease.max(heartbeat(nodes) * BEATS_A_LEASE)
    }
}

/// The longest interval between heartbeats in a cluster of this many nodes: 10 s, and more in large clusters to limit the
/// load on servers.
pub fn heartbeat(nodes: usize) -> Duration {
    let steps = nodes.div_ceil(NODES_A_SECOND * HEARTBEAT_STEP_SECS);
    let steps = u64::try_from(steps).unwrap_or(u64::MAX);
    let seconds = steps.saturating_mul(HEARTBEAT_STEP_SECS as u64);
    Duration::from_secs(seconds.clamp(HEARTBEAT_MIN_SECS, HEARTBEAT_MAX_SECS))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn agents_of_large_clusters_send_heartbeats_less_often_and_lost_later() {
        let describe = |nodes: usize| {
            let lease = Settings::default().lease(nodes);
            (heartbeat(nodes).as_secs(), lease.as_secs())
        };
        assert_eq!(describe(0), (10, 40));
        assert_eq!(describe(5000), (10, 40));
        assert_eq!(describe(5001), (15, 60));
        assert_eq!(describe(10_000), (20, 80));
        assert_eq!(describe(1_000_000), (60, 240));
    }
}
