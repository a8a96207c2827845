//! The networks of the machine that a client runs on, from its routing table.

use std::{fs, net::Ipv4Addr};

use skep_api::Cidr;

/// Interfaces of engines and clusters. The agent deals with those that are in the way.
const OTHERS: [&str; 6] = ["lo", "*", "docker", "br-", "sk", "veth"];

/// Routes with a gateway, by their flags.
const GATEWAY: u32 = 2;

/// A network that this machine is on, or has a route to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LocalNetwork {
    /// The interface that leads there.
    pub interface: String,
    /// The network's address range.
    pub block: Cidr,
}

/// The IPv4 networks that this machine has a route to, other than its default route.
pub fn local_networks() -> Vec<LocalNetwork> {
    networks(&fs::read_to_string("/proc/net/route").unwrap_or_default())
}

/// The networks in `/proc/net/route`. Large ones behind a gateway, such as all of 10.0.0.0/8, are left out: more specific routes to
/// pods go before them.
fn networks(routes: &str) -> Vec<LocalNetwork> {
    const LARGE: u32 = 12;
    let network = |line: &str| {
        let fields: Vec<&str> = line.split_whitespace().collect();
        let number = |field: usize| u32::from_str_radix(fields.get(field)?, 16).ok();
        let interface = *fields.first()?;
        let address = u32::from_be(number(1)?);
        let flags = number(3)?;
        let mask = u32::from_be(number(7)?);
        let prefix = mask.leading_ones();
        let is_large = flags & GATEWAY != 0 && prefix < LARGE;
        if prefix == 0 || is_large || OTHERS.iter().any(|other| interface.starts_with(other)) {
            return None;
        }
        Some(LocalNetwork {
            interface: interface.to_owned(),
            block: Cidr::parse_ipv4(&format!("{}/{prefix}", Ipv4Addr::from_bits(address))).ok()?,
        })
    };
    routes.lines().skip(1).filter_map(network).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn networks_that_skep_and_engines_make_do_not_count() {
        let routes = "Iface\tDestination\tGateway\tFlags\tRefCnt\tUse\tMetric\tMask\tMTU\tWindow\tIRTT\n\
            eth0\t00000000\t0102A8C0\t0003\t0\t0\t100\t00000000\t0\t0\t0\n\
            eth0\t0002A8C0\t00000000\t0001\t0\t0\t100\t00FFFFFF\t0\t0\t0\n\
            wg0\t0000000A\t0102A8C0\t0003\t0\t0\t0\t000000FF\t0\t0\t0\n\
            wg0\t0007F40A\t0102A8C0\t0003\t0\t0\t0\t00FFFFFF\t0\t0\t0\n\
            docker0\t000011AC\t00000000\t0001\t0\t0\t0\t0000FFFF\t0\t0\t0\n\
            lo\t0000600A\t00000000\t0001\t0\t0\t0\t0000F0FF\t0\t0\t0\n";
        let found = networks(routes).into_iter();
        let found: Vec<String> = found
            .map(|network| format!("{} {}", network.interface, network.block))
            .collect();
        assert_eq!(found, ["eth0 192.168.2.0/24", "wg0 10.244.7.0/24"]);
    }
}
