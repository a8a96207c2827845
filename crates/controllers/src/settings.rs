//! Cluster-wide settings that controllers use.

use std::{fmt, net::Ipv4Addr, str::FromStr, time::Duration};

use skep_scheduler::Scoring;

use crate::ServiceRanges;

/// The number of missed heartbeats after which a lease expires.
const BEATS_A_LEASE: u32 = 4;

/// The target for heartbeats: nodes heard from per second.
const NODES_A_SECOND: usize = 500;

/// Heartbeat intervals are multiples of this, so that agents need no new one whenever a node is added.
const HEARTBEAT_STEP_SECS: usize = 5;
const HEARTBEAT_MIN_SECS: u64 = 10;
const HEARTBEAT_MAX_SECS: u64 = 60;

/// Cluster-wide settings that controllers use.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    /// Address range of the pods, from which each node gets a block; default `10.244.0.0/16`.
    pub cluster_cidr: Ipv4Block,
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
            cluster_cidr: Ipv4Block {
                address: Ipv4Addr::new(10, 244, 0, 0),
                prefix: 16,
            },
            node_cidr_prefix: 24,
            services: ServiceRanges {
                cluster_ips: Ipv4Block {
                    address: Ipv4Addr::new(10, 96, 0, 0),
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

/// An IPv4 address range, such as `10.244.0.0/16`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ipv4Block {
    /// The first address.
    address: Ipv4Addr,
    /// Prefix length, at most 32.
    prefix: u8,
}

/// Why a text is not an IPv4 address range.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "`{0}` is not a block of IPv4 addresses: write its first address and a prefix length, such as 10.244.0.0/16"
)]
pub struct ParseBlockError(String);

impl Ipv4Block {
    /// The number of subnets with this prefix length; 0 if they are larger than the range.
    pub fn blocks(&self, prefix: u8) -> u64 {
        if prefix < self.prefix || prefix > 32 {
            0
        } else {
            1 << (prefix - self.prefix)
        }
    }

    /// The subnet with this prefix length and index.
    pub fn block(&self, prefix: u8, index: u64) -> Option<Self> {
        if index >= self.blocks(prefix) {
            return None;
        }
        let offset = index.checked_shl(u32::from(32 - prefix))?;
        let address = u32::try_from(u64::from(self.address.to_bits()) + offset).ok()?;
        Some(Self {
            address: Ipv4Addr::from_bits(address),
            prefix,
        })
    }

    /// The address at that place; `None` where there are fewer.
    pub fn address(&self, place: u64) -> Option<Ipv4Addr> {
        self.block(32, place).map(|block| block.address)
    }

    /// The place of an address; `None` where it is none of these.
    pub fn place(&self, address: Ipv4Addr) -> Option<u64> {
        let offset = address.to_bits().checked_sub(self.address.to_bits())?;
        Some(offset.into()).filter(|place| *place < self.blocks(32))
    }

    /// The indexes of subnets that overlap another range.
    pub fn places(&self, prefix: u8, other: &Self) -> std::ops::Range<u64> {
        if !self.overlaps(other) || self.blocks(prefix) == 0 {
            return 0..0;
        }
        if other.prefix <= self.prefix {
            return 0..self.blocks(prefix);
        }
        let offset = u64::from(other.address.to_bits() - self.address.to_bits());
        let size = 1_u64 << (32 - other.prefix);
        let block = 32 - u32::from(prefix);
        (offset >> block)..(((offset + size - 1) >> block) + 1)
    }

    /// True if the ranges overlap.
    pub fn overlaps(&self, other: &Self) -> bool {
        let mask = mask(self.prefix.min(other.prefix));
        self.address.to_bits() & mask == other.address.to_bits() & mask
    }
}

fn mask(prefix: u8) -> u32 {
    u32::MAX.checked_shl(32 - u32::from(prefix)).unwrap_or(0)
}

impl FromStr for Ipv4Block {
    type Err = ParseBlockError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let error = || ParseBlockError(text.to_owned());
        let (address, prefix) = text.split_once('/').ok_or_else(error)?;
        let address: Ipv4Addr = address.parse().map_err(|_| error())?;
        let prefix = prefix
            .parse()
            .ok()
            .filter(|prefix| *prefix <= 32)
            .ok_or_else(error)?;
        if address.to_bits() & !mask(prefix) != 0 {
            return Err(error());
        }
        Ok(Self { address, prefix })
    }
}

impl fmt::Display for Ipv4Block {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.address, self.prefix)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn block(text: &str) -> Ipv4Block {
        text.parse().unwrap()
    }

    #[test]
    fn block_is_made_of_smaller_ones() {
        let cluster = block("10.244.0.0/16");
        assert_eq!(cluster.blocks(24), 256);
        assert_eq!(cluster.block(24, 0), Some(block("10.244.0.0/24")));
        assert_eq!(cluster.block(24, 255), Some(block("10.244.255.0/24")));
        assert_eq!(cluster.block(24, 256), None);
        assert_eq!((cluster.blocks(8), cluster.block(8, 0)), (0, None));
        assert_eq!(block("0.0.0.0/0").blocks(32), 1 << 32);
        assert_eq!(
            block("0.0.0.0/0").block(32, (1 << 32) - 1),
            Some(block("255.255.255.255/32"))
        );
    }

    #[test]
    fn places_are_those_that_share_an_address() {
        let cluster = block("10.244.0.0/16");
        assert_eq!(cluster.places(24, &block("10.244.7.0/24")), 7..8);
        assert_eq!(cluster.places(24, &block("10.244.8.0/22")), 8..12);
        assert_eq!(cluster.places(24, &block("10.244.7.128/25")), 7..8);
        assert_eq!(cluster.places(24, &block("10.0.0.0/8")), 0..256);
        assert_eq!(cluster.places(24, &block("10.245.0.0/24")), 0..0);
    }

    #[test]
    fn each_address_has_a_place() {
        let services = block("10.96.0.0/12");
        let resolver = Ipv4Addr::new(10, 96, 0, 10);
        assert_eq!(services.address(10), Some(resolver));
        assert_eq!(services.place(resolver), Some(10));
        for other in [Ipv4Addr::new(10, 95, 0, 1), Ipv4Addr::new(10, 112, 0, 0)] {
            assert_eq!(services.place(other), None);
        }
    }

    #[test]
    fn agents_of_large_clusters_are_heard_of_less_often_and_lost_later() {
        let told = |nodes: usize| {
            let lease = Settings::default().lease(nodes);
            (heartbeat(nodes).as_secs(), lease.as_secs())
        };
        assert_eq!(told(0), (10, 40));
        assert_eq!(told(5000), (10, 40));
        assert_eq!(told(5001), (15, 60));
        assert_eq!(told(10_000), (20, 80));
        assert_eq!(told(1_000_000), (60, 240));
    }

    #[test]
    fn only_a_first_address_and_a_prefix_length_make_a_block() {
        for bad in [
            "",
            "10.0.0.0",
            "10.0.0.0/33",
            "10.0.0.1/24",
            "10.0.0/24",
            "fd00::/64",
        ] {
            assert!(bad.parse::<Ipv4Block>().is_err(), "{bad}");
        }
        assert_eq!(block("10.1.2.0/24").to_string(), "10.1.2.0/24");
    }
}
