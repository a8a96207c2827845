//! Checks whether a machine can give its pods IPv6.

use std::{fs, path::Path};

use nix::ifaddrs::{InterfaceAddress, getifaddrs};
use skep_net_plan::{Cidr, IpFamily, Ipv6Prefix};

use crate::{filter::Filter, ipv6::INTERFACES, links::networks::is_virtual, node::Node};

/// The kernel takes IPv6 from an interface with a smaller MTU (RFC 8200, section 5).
const MTU_MIN: u32 = 1280;

/// Why the node cannot have IPv6, and the remedy. The slower checks are made only for a wanted prefix.
pub(crate) fn obstacle(node: &Node, wanted: Option<Ipv6Prefix>) -> Option<String> {
    let Ok(disabled) = fs::read_to_string(Path::new(INTERFACES).join("lo/disable_ipv6")) else {
        return Some("the kernel has no IPv6: boot it without ipv6.disable=1, or use another one".to_owned());
    };
    if disabled.trim() != "0" {
        return Some("IPv6 is switched off: run `sysctl net.ipv6.conf.lo.disable_ipv6=0`".to_owned());
    }
    if node.wireguard_mtu() < MTU_MIN {
        return Some(format!(
            "the uplink's MTU or --pod-mtu leaves tunnels less than the {MTU_MIN} bytes that IPv6 needs: raise it"
        ));
    }
    let prefix = wanted?;
    let mut networks = getifaddrs().into_iter().flatten().filter_map(network);
    if let Some((name, block)) = networks.find(|(_, block)| block.overlaps(prefix.all())) {
        return Some(format!(
            "{prefix} overlaps the network {block} at {name}: choose another prefix"
        ));
    }
    let missing = Filter::open(IpFamily::IPv6, &node.tag.name, 0).ok()?.missing()?;
    Some(format!(
        "{missing}, for IPv6: load its module or use another kernel"
    ))
}

fn network(interface: InterfaceAddress) -> Option<(String, Cidr)> {
    let address = interface.address?.as_sockaddr_in6()?.ip();
    let prefix = interface
        .netmask?
        .as_sockaddr_in6()?
        .ip()
        .to_bits()
        .leading_ones();
    let block = Cidr::new(address.into(), prefix as u8)?;
    (!is_virtual(&interface.interface_name)).then_some((interface.interface_name, block))
}
