//! Allocates pod addresses from the node's blocks. Allocations are restored from container labels and reported statuses.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    net::Ipv4Addr,
};

/// The number of released addresses that are used only as a last resort: the rules of other nodes may still name them.
const RESTING_MAX: usize = 32;

/// The node's address blocks and their allocations.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ipam {
    /// The podCIDR, then the additional blocks. They are filled in this order, which the servers rely on when they take one back.
    blocks: Vec<Block>,
    /// By the pod's uid.
    addresses: BTreeMap<String, u32>,
    /// The values of `addresses`.
    taken: BTreeSet<u32>,
    /// Addresses of foreign containers.
    others: BTreeSet<u32>,
    /// The most recently released addresses, oldest first.
    resting: VecDeque<u32>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Block {
    first: u32,
    last: u32,
    /// The next candidate: addresses are allocated in rotation.
    next: u32,
}

/// Why no address can be allocated.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum IpamError {
    /// The address block is invalid.
    #[error("podCIDR `{0}` is not an IPv4 block of at least four addresses such as 10.64.3.0/24")]
    Block(String),
    /// All addresses are in use.
    #[error(
        "no address is free: the node's pods have all {0}; `skep describe node` says if it cannot get more"
    )]
    Exhausted(u32),
}

impl Ipam {
    /// Uses the whole block except the network address, the gateway (the first address) and the broadcast address.
    pub fn new(cidr: &str) -> Result<Self, IpamError> {
        let block = Block::new(cidr).ok_or_else(|| IpamError::Block(cidr.to_owned()))?;
        Ok(Self {
            blocks: vec![block],
            addresses: BTreeMap::new(),
            taken: BTreeSet::new(),
            others: BTreeSet::new(),
            resting: VecDeque::new(),
        })
    }

    /// Replaces the additional blocks; true if they have changed. Pods keep their addresses in a block that is dropped.
    pub(crate) fn set_additional(&mut self, cidrs: &[String]) -> bool {
        let before = self.blocks.split_off(1);
        for new in cidrs.iter().filter_map(|cidr| Block::new(cidr)) {
            let known = before
                .iter()
                .find(|known| (known.first, known.last) == (new.first, new.last));
            self.blocks.push(known.copied().unwrap_or(new));
        }
        self.blocks[1..] != before[..]
    }

    /// The gateway: the node's own address on the pod network.
    pub(crate) fn gateway(&self) -> Ipv4Addr {
        Ipv4Addr::from(self.blocks[0].first - 1)
    }

    /// Allocates an address: the pod's current one, else `wanted` if it is free, else the next free one.
    pub(crate) fn take(&mut self, uid: &str, wanted: Option<Ipv4Addr>) -> Result<Ipv4Addr, IpamError> {
        if let Some(address) = self.addresses.get(uid) {
            return Ok(Ipv4Addr::from(*address));
        }
        let wanted = wanted.map(u32::from).filter(|address| self.is_free(*address));
        let address = wanted.or_else(|| self.next_free());
        let address = address.ok_or(IpamError::Exhausted(self.size()))?;
        self.addresses.insert(uid.to_owned(), address);
        self.taken.insert(address);
        self.resting.retain(|resting| *resting != address);
        if wanted.is_none()
            && let Some(block) = self.blocks.iter_mut().find(|block| block.contains(address))
        {
            block.next = address + 1;
        }
        Ok(Ipv4Addr::from(address))
    }

    pub(crate) fn address_of(&self, uid: &str) -> Option<Ipv4Addr> {
        self.addresses.get(uid).copied().map(Ipv4Addr::from)
    }

    /// Releases the pod's address.
    pub(crate) fn free(&mut self, uid: &str) {
        let Some(address) = self.addresses.remove(uid) else {
            return;
        };
        self.taken.remove(&address);
        self.resting.push_back(address);
        if self.resting.len() > RESTING_MAX {
            self.resting.pop_front();
        }
    }

    /// Excludes the addresses of foreign containers.
    pub(crate) fn leave_to_others(&mut self, addresses: &[Ipv4Addr]) {
        self.others = addresses.iter().copied().map(u32::from).collect();
    }

    fn is_free(&self, address: u32) -> bool {
        !self.taken.contains(&address)
            && !self.others.contains(&address)
            && self.blocks.iter().any(|block| block.contains(address))
    }

    fn next_free(&self) -> Option<u32> {
        let mut all = self
            .blocks
            .iter()
            .flat_map(|block| (block.next..=block.last).chain(block.first..block.next));
        all.find(|address| self.is_free(*address) && !self.resting.contains(address))
            .or_else(|| {
                self.resting
                    .iter()
                    .copied()
                    .find(|address| self.is_free(*address))
            })
    }

    fn size(&self) -> u32 {
        self.blocks.iter().map(|block| block.last - block.first + 1).sum()
    }
}

impl Block {
    fn new(cidr: &str) -> Option<Self> {
        let (network, prefix) = parse(cidr)?;
        let size = 1u32 << (32 - prefix);
        Some(Self {
            first: network + 2,
            last: network + (size - 2),
            next: network + 2,
        })
    }

    fn contains(&self, address: u32) -> bool {
        (self.first..=self.last).contains(&address)
    }
}

/// Whether an address is in a block.
pub fn contains(cidr: &str, address: Ipv4Addr) -> bool {
    parse(cidr).is_some_and(|(network, prefix)| u32::from(address) & (u32::MAX << (32 - prefix)) == network)
}

/// Parses a CIDR to its network address and prefix length.
fn parse(cidr: &str) -> Option<(u32, u32)> {
    let (address, prefix) = cidr.split_once('/')?;
    let prefix: u32 = prefix.parse().ok().filter(|prefix| (8..=29).contains(prefix))?;
    let address = u32::from(address.parse::<Ipv4Addr>().ok()?);
    Some((address & (u32::MAX << (32 - prefix)), prefix))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn take(ipam: &mut Ipam, uid: &str) -> String {
        ipam.take(uid, None)
            .map_or_else(|error| error.to_string(), |address| address.to_string())
    }

    #[test]
    fn network_gateway_and_broadcast_are_never_handed_out() {
        let mut ipam = Ipam::new("10.64.3.8/29").unwrap();
        let taken: Vec<String> = (0..6).map(|n| take(&mut ipam, &n.to_string())).collect();
        assert_eq!(ipam.gateway().to_string(), "10.64.3.9");
        let all = [
            "10.64.3.10",
            "10.64.3.11",
            "10.64.3.12",
            "10.64.3.13",
            "10.64.3.14",
        ];
        assert_eq!(taken[..5], all);
        assert_eq!(
            taken[5],
            "no address is free: the node's pods have all 5; `skep describe node` says if it cannot get more"
        );
    }

    #[test]
    fn a_pod_keeps_its_address_and_a_freed_one_rests() {
        let mut ipam = Ipam::new("10.64.3.0/24").unwrap();
        assert_eq!(take(&mut ipam, "a"), "10.64.3.2");
        assert_eq!(take(&mut ipam, "a"), "10.64.3.2");
        ipam.free("a");
        assert_eq!(take(&mut ipam, "b"), "10.64.3.3");
    }

    #[test]
    fn a_wanted_address_is_given_where_it_is_free_and_in_the_block() {
        let mut ipam = Ipam::new("10.64.3.0/24").unwrap();
        let wanted = Ipv4Addr::new(10, 64, 3, 77);
        assert_eq!(ipam.take("a", Some(wanted)).unwrap(), wanted);
        assert_eq!(ipam.take("b", Some(wanted)).unwrap(), Ipv4Addr::new(10, 64, 3, 2));
        assert_eq!(
            ipam.take("c", Some(Ipv4Addr::new(10, 9, 9, 9))).unwrap(),
            Ipv4Addr::new(10, 64, 3, 3)
        );
    }

    #[test]
    fn an_address_that_another_container_has_is_given_to_no_pod() {
        let mut ipam = Ipam::new("10.64.3.0/24").unwrap();
        let theirs = Ipv4Addr::new(10, 64, 3, 2);
        ipam.leave_to_others(&[theirs]);
        assert_eq!(take(&mut ipam, "a"), "10.64.3.3");
        assert_eq!(ipam.take("b", Some(theirs)).unwrap(), Ipv4Addr::new(10, 64, 3, 4));
        ipam.leave_to_others(&[]);
        assert_eq!(ipam.take("c", Some(theirs)).unwrap(), theirs);
    }

    #[test]
    fn blocks_are_filled_in_order_and_a_dropped_one_gives_no_more() {
        let mut ipam = Ipam::new("10.64.3.8/29").unwrap();
        let additional = ["10.64.255.0/24".to_owned()];
        assert!(ipam.set_additional(&additional));
        let taken: Vec<String> = (0..6).map(|n| take(&mut ipam, &n.to_string())).collect();
        assert_eq!(taken[4..], ["10.64.3.14", "10.64.255.2"]);
        assert!(!ipam.set_additional(&additional));
        ipam.free("0");
        assert_eq!(take(&mut ipam, "a"), "10.64.255.3", "a released address rests");

        assert!(ipam.set_additional(&[]));
        assert_eq!(take(&mut ipam, "a"), "10.64.255.3");
        assert_eq!(take(&mut ipam, "b"), "10.64.3.10");
        assert_eq!(ipam.take("c", None), Err(IpamError::Exhausted(5)));
    }

    #[test]
    fn a_block_that_is_none_is_refused() {
        for cidr in [
            "",
            "10.0.0.0",
            "10.0.0.0/33",
            "10.0.0.0/31",
            "fd00::/64",
            "10.0.0/24",
        ] {
            assert_eq!(Ipam::new(cidr), Err(IpamError::Block(cidr.to_owned())));
        }
    }
}
