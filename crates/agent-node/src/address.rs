//! Chooses the node's address: the configured one, or the source address of the connection to the server, or that of the
//! best uplink. It is of IPv6 only where the uplink has no IPv4, or if that is configured.

use std::net::IpAddr;

use super::interfaces::{Interfaces, Local, source_for};
use crate::config::NodeIp;

/// The node's address, and the interface that has it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Uplink {
    /// The address.
    pub address: IpAddr,
    /// The interface's name.
    pub interface: String,
}

impl Uplink {
    /// The one that a node would have now, with a server at this address; `None` if the machine lacks it.
    pub fn find(wanted: &NodeIp, server: Option<IpAddr>) -> Option<Self> {
        let hints = Hints {
            route: server.and_then(source_for),
            ..Hints::default()
        };
        choose(wanted, &Interfaces::read()?, &hints).ok()?
    }
}

/// Evidence for the address at which other machines of the cluster reach this one.
#[derive(Clone, Debug, Default)]
pub(super) struct Hints {
    /// The local and the remote address of the last connection to a server, except on loopback.
    pub(super) connection: Option<(IpAddr, IpAddr)>,
    /// The source address that the kernel would choose for a new connection to the server.
    pub(super) route: Option<IpAddr>,
    /// Addresses that belong to load balancers or to the pod network.
    pub(super) excluded: Vec<IpAddr>,
    /// The server has an IPv4 address, so the machine's own may only be late.
    pub(super) has_ipv4_server: bool,
}

/// `None` if nothing is configured and the machine has no uplink, as a single machine may.
///
/// # Errors
/// If the machine lacks the configured address or interface.
pub(super) fn choose(wanted: &NodeIp, all: &Interfaces, hints: &Hints) -> Result<Option<Uplink>, String> {
    let is_usable = |local: &&Local| {
        let is_offered =
            local.address.is_ipv4() || !hints.has_ipv4_server || *wanted == NodeIp::Address(local.address);
        is_offered
            && local.is_lasting
            && !local.address.is_loopback()
            && !hints.excluded.contains(&local.address)
    };
    let mut candidates = Vec::from_iter(all.addresses.iter().filter(is_usable));
    candidates.sort_by_key(|local| {
        let is_default = Some(&local.interface) == all.default_route.as_ref();
        let is_link_local = matches!(local.address, IpAddr::V4(address) if address.is_link_local());
        // The kernel lists the newest IPv6 address first.
        let ipv6 = Some(local.address).filter(IpAddr::is_ipv6);
        (
            is_link_local,
            ipv6.is_some(),
            !is_default,
            !local.has_carrier,
            ipv6,
        )
    });
    let first = |is_wanted: &dyn Fn(&Local) -> bool| {
        let local = candidates.iter().find(|local| is_wanted(local))?;
        Some(Uplink {
            address: local.address,
            interface: local.interface.clone(),
        })
    };
    // An IPv6 address stands for its interface, and a local server's virtual address for the interface's own.
    let of_source = |source: IpAddr, server: Option<IpAddr>| {
        let owner = all.addresses.iter().find(|local| local.address == source)?;
        let sibling = |local: &Local| local.interface == owner.interface && local.interface != LOOPBACK;
        first(&|local| server == Some(source) && sibling(local) && local.contains(source))
            .or_else(|| first(&|local| local.address == source && source.is_ipv4()))
            .or_else(|| first(&sibling))
            .filter(|uplink| !is_local_bridge(&uplink.interface))
    };
    let server = hints.connection.map(|(_, server)| server);
    match wanted {
        NodeIp::Address(address) => first(&|local| local.address == *address)
            .map(Some)
            .ok_or_else(|| format!("--node-ip: no interface that is up has the address {address}")),
        NodeIp::Interface(name) => first(&|local| local.interface == *name)
            .map(Some)
            .ok_or_else(|| format!("--node-interface: {name} is missing, is down, or has no address")),
        NodeIp::Detect => {
            let connected = hints.connection.and_then(|(source, _)| of_source(source, server));
            // Without a route to the server, the fallback route of the service CIDR may match.
            let routed = || of_source(hints.route?, server).filter(|uplink| uplink.interface != LOOPBACK);
            let best = || first(&|local| local.interface != LOOPBACK && !is_local_bridge(&local.interface));
            Ok(connected.or_else(routed).or_else(best))
        }
    }
}

/// The interface has the addresses that the agent itself has set for its pods.
const LOOPBACK: &str = "lo";

/// True for the bridges of engines and hypervisors, whose addresses other machines cannot reach.
fn is_local_bridge(interface: &str) -> bool {
    const PREFIXES: [&str; 9] = [
        "docker", "podman", "virbr", "lxcbr", "lxdbr", "incusbr", "cni", "flannel", "skep",
    ];
    // Docker names the bridge of a network after the first twelve digits of its id.
    let is_id = |id: &str| id.len() == 12 && id.bytes().all(|digit| digit.is_ascii_hexdigit());
    interface.strip_prefix("br-").is_some_and(is_id)
        || PREFIXES.iter().any(|prefix| interface.starts_with(prefix))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Interfaces from words such as `eth0=10.0.0.2/24`; a star marks the default route.
    fn machine(words: &str) -> Interfaces {
        let mut all = Interfaces::default();
        for word in words.split_whitespace() {
            let (name, block) = word.split_once('=').unwrap();
            let (address, prefix) = block.split_once('/').unwrap();
            let interface = name.trim_start_matches('*').to_owned();
            if name.starts_with('*') {
                all.default_route = Some(interface.clone());
            }
            all.addresses.push(Local {
                is_lasting: !address.starts_with("fe80"),
                interface,
                address: address.parse().unwrap(),
                prefix: prefix.parse().unwrap(),
                has_carrier: true,
            });
        }
        all
    }

    fn connected(source: &str, server: &str) -> Hints {
        Hints {
            connection: Some((source.parse().unwrap(), server.parse().unwrap())),
            ..Hints::default()
        }
    }

    fn chosen(wanted: &NodeIp, words: &str, hints: &Hints) -> String {
        match choose(wanted, &machine(words), hints) {
            Ok(uplink) => uplink.map_or("none".to_owned(), |uplink| uplink.address.to_string()),
            Err(why) => why,
        }
    }

    fn detected(words: &str, hints: &Hints) -> String {
        chosen(&NodeIp::Detect, words, hints)
    }

    const TWO_CARDS: &str = "*wan0=192.168.8.100/24 eth0=10.0.0.2/24 eth0=fd00::2/64";

    #[test]
    fn the_connection_to_the_server_wins_over_the_default_route() {
        assert_eq!(
            detected(TWO_CARDS, &connected("10.0.0.2", "10.0.0.1")),
            "10.0.0.2"
        );
        assert_eq!(detected(TWO_CARDS, &connected("fd00::2", "fd00::1")), "10.0.0.2");
        assert_eq!(detected(TWO_CARDS, &Hints::default()), "192.168.8.100");
    }

    #[test]
    fn after_a_new_lease_the_route_to_the_server_counts() {
        let hints = Hints {
            route: Some([10, 0, 0, 2].into()),
            ..connected("10.0.0.77", "10.0.0.1")
        };
        assert_eq!(detected(TWO_CARDS, &hints), "10.0.0.2");
    }

    #[test]
    fn local_bridges_and_the_address_for_pods_are_never_detected() {
        let local = "lo=127.0.0.1/8 lo=10.64.0.1/32 docker0=172.17.0.1/16 br-0123456789ab=172.18.0.1/16";
        let hints = Hints {
            route: Some([10, 64, 0, 1].into()),
            ..connected("172.17.0.1", "172.17.0.2")
        };
        assert_eq!(detected(local, &hints), "none");
        for bridge in ["br0", "vmbr0", "br-lan"] {
            assert_eq!(
                detected(&format!("{local} {bridge}=10.0.0.2/24"), &hints),
                "10.0.0.2"
            );
        }
    }

    #[test]
    fn virtual_and_link_local_addresses_have_lower_priority() {
        let words = "eth1=169.254.3.3/16 eth0=10.0.0.2/24 eth0=10.0.0.100/32";
        assert_eq!(detected(words, &Hints::default()), "10.0.0.2");
        assert_eq!(
            detected(words, &connected("10.0.0.100", "10.0.0.100")),
            "10.0.0.2"
        );
        let announced = Hints {
            excluded: vec![[10, 0, 0, 100].into()],
            ..connected("10.0.0.100", "10.0.0.1")
        };
        assert_eq!(detected(words, &announced), "10.0.0.2");
    }

    #[test]
    fn ipv6_is_chosen_only_for_lack_of_ipv4() {
        let words =
            "eth0=169.254.3.3/16 eth0=fe80::2/64 eth0=fd00::9/64 eth0=fd00::2/64 docker0=172.17.0.1/16";
        assert_eq!(detected(words, &Hints::default()), "fd00::2");
        let with_vpn = format!("{words} *tun0=10.8.0.2/24");
        assert_eq!(detected(&with_vpn, &connected("fd00::9", "fd00::1")), "fd00::2");
        let before_the_lease = Hints {
            has_ipv4_server: true,
            ..Hints::default()
        };
        assert_eq!(detected("eth0=fd00::2/64", &before_the_lease), "none");
        let stated = NodeIp::Address("fd00::2".parse().unwrap());
        assert_eq!(chosen(&stated, TWO_CARDS, &before_the_lease), "fd00::2");
    }

    #[test]
    fn a_configured_address_or_interface_wins_and_has_to_exist() {
        let hints = connected("10.0.0.2", "10.0.0.1");
        let with = |wanted| chosen(&wanted, TWO_CARDS, &hints);
        assert_eq!(with(NodeIp::Address([192, 168, 8, 100].into())), "192.168.8.100");
        assert_eq!(with(NodeIp::Interface("wan0".to_owned())), "192.168.8.100");
        assert!(with(NodeIp::Address([10, 0, 0, 3].into())).starts_with("--node-ip: "));
        assert!(with(NodeIp::Interface("eth9".to_owned())).starts_with("--node-interface: "));
    }
}
