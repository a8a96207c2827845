//! What a machine needs for IPv6, and the settings that switch it on.

use std::{fs, path::Path};

use nix::ifaddrs::{InterfaceAddress, getifaddrs};
use skep_net_plan::{Cidr, IpFamily, Ipv6Prefix};

use crate::{
    Error, error::OperationContext, filter::Filter, links::networks::is_virtual, node::Node, settings,
};

const INTERFACES: &str = "/proc/sys/net/ipv6/conf";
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
            "the uplink's MTU leaves tunnels less than the {MTU_MIN} bytes that IPv6 needs: raise it"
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

/// Switches forwarding on. A forwarding machine ignores router advertisements unless `accept_ra` is 2, and would lose its
/// addresses and default route.
pub(crate) fn forward() -> Result<(), Error> {
    let has = |interface: &str, name: &str, value: &str| {
        let file = Path::new(INTERFACES).join(interface).join(name);
        fs::read_to_string(file).is_ok_and(|there| there.trim() == value)
    };
    if has("all", "forwarding", "1") {
        return Ok(());
    }
    for entry in fs::read_dir(INTERFACES)
        .doing("list the interfaces with IPv6")?
        .flatten()
    {
        let name = entry.file_name().to_string_lossy().into_owned();
        let is_own = !is_virtual(&name) && !name.starts_with("veth") && !["all", "default"].contains(&&*name);
        if is_own && has(&name, "accept_ra", "1") {
            settings::set_ipv6(&name, "accept_ra", "2")?;
        }
    }
    settings::set_ipv6("all", "forwarding", "1")
}

/// Switches IPv6 on for one of the node's own interfaces, without a link-local address.
pub(crate) fn enable(interface: &str) -> Result<(), Error> {
    const NO_ADDRESS: &str = "1";
    settings::set_ipv6(interface, "addr_gen_mode", NO_ADDRESS)?;
    settings::set_ipv6(interface, "accept_ra", "0")?;
    settings::set_ipv6(interface, "disable_ipv6", "0")
}

/// Switches it off, with the interface's routes and neighbours: a link-local address would be a way past all rules.
pub(crate) fn disable(interface: &str) -> Result<(), Error> {
    settings::set_ipv6(interface, "disable_ipv6", "1")
}
