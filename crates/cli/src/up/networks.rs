//! The networks of this machine, whose addresses no pod or Service of a new cluster may get.

use std::{fs, net::Ipv4Addr, path::Path};

use skep_api::Cidr;
use skep_server::{MachineNetwork, ServerConfig, ServerError, check_ranges, free_ranges, holds_cluster};

use crate::network_args::NetworkArgs;

/// Interfaces of engines and clusters. The agent deals with those that are in the way.
const OTHERS: [&str; 6] = ["lo", "*", "docker", "br-", "sk", "veth"];

/// Routes with a gateway, by their flags.
const GATEWAY: u32 = 2;

/// Checks the address ranges of a cluster that is about to be created in this directory; those of an existing one stay.
///
/// # Errors
/// If this machine has a network with such addresses.
pub(crate) fn check(config: &ServerConfig, directory: &Path) -> Result<(), ServerError> {
    if holds_cluster(directory)? {
        return Ok(());
    }
    check_ranges(config, &of_machine())
}

/// Ranges for a new cluster in place of default ones that this machine has a network in; none if the defaults are free.
///
/// # Errors
/// If a range that was asked for is not free.
pub(super) fn choose(given: &NetworkArgs) -> Result<NetworkArgs, ServerError> {
    let machine = of_machine();
    let mut chosen = NetworkArgs::default();
    if check_ranges(&config(given), &machine).is_err() {
        let parse = |block: &Option<String>| block.as_ref()?.parse().ok();
        let (pods, services) = free_ranges(parse(&given.pod_cidr), parse(&given.service_cidr), &machine);
        chosen.pod_cidr = pods.map(|block| block.to_string());
        chosen.service_cidr = services.map(|block| block.to_string());
        check_ranges(&config(&given.or(&chosen)), &machine)?;
        tracing::info!(
            pods = chosen.pod_cidr,
            services = chosen.service_cidr,
            "the usual address ranges are in use here: chose others"
        );
    }
    Ok(chosen)
}

/// Checks the address ranges of a cluster that this machine is about to join.
///
/// # Errors
/// If this machine has a network with such addresses.
pub(super) fn check_joined(given: &NetworkArgs) -> anyhow::Result<()> {
    let config = config(given);
    check_ranges(&config, &[])?;
    for network in of_machine() {
        anyhow::ensure!(
            check_ranges(&config, std::slice::from_ref(&network)).is_ok(),
            "the cluster gives its pods or Services addresses of {}, which is this machine's network at {}: give that network \
             other addresses, or create the cluster with another --pod-cidr or --service-cidr",
            network.block,
            network.interface
        );
    }
    Ok(())
}

fn config(args: &NetworkArgs) -> ServerConfig {
    let mut config = ServerConfig::new("");
    args.apply(&mut config);
    config
}

/// The IPv4 networks that this machine has a route to, other than its default route.
pub(crate) fn of_machine() -> Vec<MachineNetwork> {
    networks(&fs::read_to_string("/proc/net/route").unwrap_or_default())
}

/// The networks in `/proc/net/route`. Large ones behind a gateway, such as all of 10.0.0.0/8, are left out: more specific routes to
/// pods go before them.
fn networks(routes: &str) -> Vec<MachineNetwork> {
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
        Some(MachineNetwork {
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
