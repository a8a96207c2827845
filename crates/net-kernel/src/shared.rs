//! The kernel's state as this process has configured it, shared by the dataplane and its event watchers.

use std::sync::{Arc, Mutex};

use skep_net_plan::{Cidr, IpFamily, links::Slot};
use skep_sys::Locked;

use crate::{
    Error, NodeNetwork,
    filter::Filter,
    firewalld, iptables, ipv6,
    links::{
        self,
        peers::{self, Peers},
        pods, returned_blocks,
        wireguard::Devices,
    },
    node::Node,
    tag::Tag,
};

/// The known state of the kernel.
#[derive(Default)]
pub(crate) struct Shared {
    node: Mutex<Option<Arc<Node>>>,
    pub(crate) peers: Mutex<Peers>,
    pub(crate) wireguard: Mutex<Devices>,
    /// By family.
    filters: [Mutex<Option<Filter>>; 2],
    /// Held while an interface is created: two callers may connect the same pod. The kernel serializes these calls anyway.
    pub(crate) interfaces: Mutex<()>,
}

impl Shared {
    pub(crate) fn prepare(&self, network: &NodeNetwork) -> Result<(), Error> {
        let node = Node::of(network)?;
        let tag = &node.tag;
        for (family, filter) in IpFamily::ALL.into_iter().zip(&self.filters) {
            let mut filter = filter.locked();
            if filter.as_ref().is_none_or(|filter| filter.name() != tag.name) {
                *filter = Some(Filter::open(family, &tag.name, tag.log_group())?);
            }
        }
        // Routes to the pods of other nodes are removed on purpose below.
        self.peers.locked().forget();
        self.remove_stale_ipv6(&node)?;
        node.prepare()?;
        returned_blocks::remove_routes(&node)?;
        let ipv6 = network.ipv6.map(|prefix| prefix.block(network.cluster));
        for pods in [network.cluster].into_iter().chain(ipv6) {
            let accepted = iptables::accept(&tag.name, pods);
            self.filter(IpFamily::of(pods.address), |filter| {
                accepted.map_err(|error| filter.missing().unwrap_or(error))
            })?;
        }
        firewalld::trust();
        *self.node.locked() = Some(Arc::new(node));
        Ok(())
    }

    /// Removes what is left of another prefix. The pods are cut off before their rules go.
    fn remove_stale_ipv6(&self, node: &Node) -> Result<(), Error> {
        let tag = &node.tag;
        let wanted = node.network.ipv6;
        let has_rules = self.filter(IpFamily::IPv6, Filter::exists).unwrap_or(false);
        let needs_rules = node.network.has_ipv6_rules();
        if !(has_rules && !needs_rules || peers::has_other_ipv6(tag, wanted)?) {
            return Ok(());
        }
        let _alone = self.interfaces.locked();
        // Pods that are connected from now on get no address.
        if let Some(known) = &mut *self.node.locked() {
            Arc::make_mut(known).network.ipv6 = None;
        }
        for (name, _) in pods::all(&tag.name)? {
            ipv6::disable(&name)?;
        }
        peers::remove_routes(tag, IpFamily::IPv6)?;
        // The table also guards VXLAN over IPv6, until the next rules replace it.
        if node.network.address.is_ipv4() {
            self.filter(IpFamily::IPv6, Filter::remove)?;
        }
        iptables::withdraw(&tag.name, IpFamily::IPv6)
    }

    pub(crate) fn tear_down(&self, tag: &Tag) -> Result<(), Error> {
        for (name, _) in pods::all(&tag.name)? {
            pods::detach(&name)?;
        }
        for slot in Slot::ALL {
            Devices::default().remove(tag, slot)?;
        }
        peers::remove_all(tag)?;
        for family in IpFamily::ALL {
            let mut filter = Filter::open(family, &tag.name, tag.log_group())?;
            // The kernel may have no IPv6.
            if family == IpFamily::IPv4 || filter.exists().unwrap_or(false) {
                filter.remove()?;
                iptables::withdraw(&tag.name, family)?;
            }
        }
        if !links::has_owners()? {
            firewalld::withdraw();
        }
        if self.node.locked().take_if(|node| node.tag == *tag).is_some() {
            *self.wireguard.locked() = Devices::default();
            self.peers.locked().forget();
        }
        Ok(())
    }

    pub(crate) fn node(&self) -> Result<Arc<Node>, Error> {
        self.node.locked().clone().ok_or(Error::Unprepared)
    }

    pub(crate) fn pod_mtu(&self, node: &Node) -> u32 {
        if self.wireguard.locked().is_empty() {
            node.mtu()
        } else {
            node.wireguard_mtu()
        }
    }

    /// True if this WireGuard device should exist. Waits for a change in progress.
    pub(crate) fn has_wireguard(&self, slot: Slot) -> bool {
        self.wireguard.locked().has(slot)
    }

    pub(crate) fn filter<T>(
        &self,
        family: IpFamily,
        work: impl FnOnce(&mut Filter) -> Result<T, Error>,
    ) -> Result<T, Error> {
        work(
            self.filters[family as usize]
                .locked()
                .as_mut()
                .ok_or(Error::Unprepared)?,
        )
    }

    /// The netlink ports of the sockets that change rules.
    pub(crate) fn filter_ports(&self) -> Result<Vec<u32>, Error> {
        let port = |family| self.filter(family, |filter| filter.port());
        IpFamily::ALL.into_iter().map(port).collect()
    }

    /// True if the tables are unchanged. Waits for a change in progress.
    pub(crate) fn rules_are_intact(&self) -> bool {
        let is_intact = |family| self.filter(family, Filter::is_intact).unwrap_or(false);
        let has_ipv6 = self.node().is_ok_and(|node| node.network.has_ipv6_rules());
        is_intact(IpFamily::IPv4) && (!has_ipv6 || is_intact(IpFamily::IPv6))
    }

    /// True if there should be a route to this pod CIDR. False while routes are being changed, because routes are then removed on
    /// purpose.
    pub(crate) fn has_peer(&self, pods: Cidr) -> bool {
        self.peers.try_lock().is_ok_and(|peers| peers.has(pods))
    }
}
