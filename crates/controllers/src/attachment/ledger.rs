//! The slots and addresses that pods hold, and the choice of those for a new pod.

use std::{collections::BTreeSet, net::IpAddr};

use skep_admission::plugins::attachments::{network, node_problem};
use skep_api::{Condition, Pod, Resource};
use skep_net_plan::attachment::{
    Address, Assignment, Attachment, HardwareAddress, Ipam, NETWORKS, Selection,
};
use skep_state::State;

use super::replica::Replicas;

/// The assigned interfaces of all pods.
pub(super) struct Ledger<'a> {
    state: &'a State,
    entries: Vec<Entry<'a>>,
}

struct Entry<'a> {
    pod: &'a Pod,
    replicas: Replicas,
    attachment: Attachment,
}

impl<'a> Ledger<'a> {
    pub(super) fn new(state: &'a State, pods: &[&'a Pod]) -> Self {
        let mut entries = Vec::new();
        for &pod in pods {
            let attachments = Assignment::confirmed(pod).into_iter().flatten();
            entries.extend(attachments.map(|attachment| Entry {
                pod,
                replicas: Replicas::of(state, pod),
                attachment,
            }));
        }
        Self { state, entries }
    }

    /// Assigns all interfaces of a pod, or none.
    ///
    /// # Errors
    /// Why the pod has to wait.
    pub(super) fn assign(&mut self, pod: &'a Pod) -> Result<Vec<Attachment>, String> {
        let before = self.entries.len();
        self.add(pod).inspect_err(|_| self.entries.truncate(before))?;
        Ok(self.entries[before..]
            .iter()
            .map(|entry| entry.attachment.clone())
            .collect())
    }

    fn add(&mut self, pod: &'a Pod) -> Result<(), String> {
        let selections = Selection::all(&pod.metadata, &pod.metadata.namespace)
            .map_err(|problem| format!("{NETWORKS}: {problem}"))?;
        let replicas = Replicas::of(self.state, pod);
        let slot = self.slot(&replicas)?;
        for selection in selections {
            let attachment =
                self.attachment(pod, &selection, slot, replicas.seed(self.state, slot, &selection))?;
            let entry = Entry {
                pod,
                replicas: replicas.clone(),
                attachment,
            };
            self.held()
                .find_map(|other| entry.conflict(other))
                .map_or(Ok(()), Err)?;
            self.entries.push(entry);
        }
        node_problem(self.state, &pod.spec.node_name).map_or(Ok(()), Err)
    }

    fn held(&self) -> impl Iterator<Item = &Entry<'a>> {
        self.entries.iter().filter(|entry| entry.is_held())
    }

    /// The lowest slot that no staying replica has. A pod waits for the slot of one that terminates.
    fn slot(&self, replicas: &Replicas) -> Result<u32, String> {
        let siblings = || self.held().filter(|entry| entry.replicas == *replicas);
        let taken = BTreeSet::from_iter(siblings().map(|entry| entry.attachment.slot));
        let free = (0..u32::MAX)
            .find(|slot| !taken.contains(slot))
            .unwrap_or_default();
        let mut leaving = siblings().filter(|entry| entry.pod.metadata.is_deleting());
        match leaving.find(|entry| entry.attachment.slot < free) {
            Some(entry) => Err(format!(
                "it takes over the addresses of pod {}, which has not ended yet",
                entry.pod.metadata.name
            )),
            None => Ok(free),
        }
    }

    fn attachment(
        &self,
        pod: &Pod,
        selection: &Selection,
        slot: u32,
        seed: u64,
    ) -> Result<Attachment, String> {
        let key = &selection.network;
        let network = network(self.state, key, &pod.metadata.namespace)?;
        if selection.mac.is_some() && !network.link.kind.has_own_mac() {
            return Err(format!(
                "network {key}: only macvlan has a MAC address of its own: remove `mac`"
            ));
        }
        let mut addressing = network.ipam.stated.clone();
        addressing.addresses = self
            .addresses(&network.ipam, selection, seed)
            .map_err(|problem| format!("network {key}: {problem}"))?;
        addressing
            .gateways
            .splice(..0, selection.default_route.iter().flatten().copied());
        Ok(Attachment {
            network: key.to_string(),
            interface: selection.interface.clone(),
            slot,
            link: network.link,
            mac: selection
                .mac
                .or(network.mac)
                .unwrap_or(HardwareAddress::derived(seed)),
            is_dhcp: network.ipam.is_dhcp && addressing.addresses.is_empty(),
            addressing,
            is_default_route: selection.default_route.is_some(),
        })
    }

    fn addresses(&self, ipam: &Ipam, selection: &Selection, seed: u64) -> Result<Vec<Address>, String> {
        let fixed = selection
            .addresses
            .iter()
            .map(|&(ip, prefix)| requested(ipam, ip, prefix));
        let mut addresses: Vec<Address> = fixed.collect::<Result<_, _>>()?;
        if addresses.is_empty() {
            addresses.clone_from(&ipam.stated.addresses);
        }
        if addresses.is_empty() && ipam.is_static {
            return Err(format!("it has no address to give: state `ips` in {NETWORKS}"));
        }
        // Of all networks: namespaces may each have a definition of the same range.
        let taken = BTreeSet::from_iter(self.held().flat_map(Entry::addresses));
        for ranges in &ipam.ranges {
            if ranges
                .iter()
                .any(|range| addresses.iter().any(|own| range.subnet.contains(own.ip)))
            {
                continue;
            }
            let mut candidates = ranges.iter().flat_map(|range| range.addresses(seed));
            let free =
                candidates.find(|address| !taken.contains(&address.ip) && !ipam.is_reserved(address.ip));
            addresses.push(
                free.ok_or("all addresses of its range are in use: widen the range, or run fewer pods")?,
            );
        }
        Ok(addresses)
    }
}

impl Entry<'_> {
    /// An overdue pod is on a lost node. If it still runs there, the successor's node finds its address in use.
    fn is_held(&self) -> bool {
        !self.pod.is_terminal() && !Condition::is_true(&self.pod.status.conditions, Pod::OVERDUE)
    }

    fn addresses(&self) -> impl Iterator<Item = IpAddr> {
        self.attachment
            .addressing
            .addresses
            .iter()
            .map(|address| address.ip)
    }

    fn conflict(&self, other: &Entry<'_>) -> Option<String> {
        let Attachment { network, mac, .. } = &self.attachment;
        if *network != other.attachment.network || self.replicas.is_twin_of(&other.replicas) {
            return None;
        }
        let shared = self
            .addresses()
            .find(|own| other.addresses().any(|address| address == *own));
        let shared = shared
            .map(|address| address.to_string())
            .or_else(|| (*mac == other.attachment.mac).then(|| mac.to_string()))?;
        Some(format!(
            "address {shared} on network {network} is in use by pod {}: end that pod, or choose another address",
            other.pod.key()
        ))
    }
}

/// A range supplies the prefix length, and limits the pod's choice to its subnet.
fn requested(ipam: &Ipam, ip: IpAddr, prefix: Option<u8>) -> Result<Address, String> {
    let range = ipam
        .ranges
        .iter()
        .flatten()
        .find(|range| range.subnet.contains(ip));
    match (range, prefix) {
        (Some(range), _) => Ok(Address {
            ip,
            prefix: range.subnet.prefix,
        }),
        (None, _) if !ipam.ranges.is_empty() => {
            Err(format!("none of its subnets contains {ip}: correct `ips`"))
        }
        (None, Some(prefix)) => Ok(Address { ip, prefix }),
        (None, None) => Err(format!("`ips` needs a prefix length, such as {ip}/24")),
    }
}
