//! The address and port ranges of Services, from the server's configuration.

use skep_api::Cidr;
use skep_controllers::ServiceRanges;

use crate::{NetworkConfig, ServerConfig, ServerError};

/// Proposed for pods if the machine uses the requested addresses.
const FOR_PODS: [&str; 5] = [
    "10.244.0.0/16",
    "10.200.0.0/16",
    "10.42.0.0/16",
    "172.30.0.0/16",
    "192.168.0.0/16",
];

/// The same for Services.
const FOR_SERVICES: [&str; 4] = [
    "10.96.0.0/12",
    "10.112.0.0/12",
    "172.20.0.0/16",
    "192.168.128.0/17",
];

/// A network that a machine is on, or has a route to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MachineNetwork {
    /// The interface that leads there.
    pub interface: String,
    /// Its addresses.
    pub block: Cidr,
}

/// Checks that the machine has no network with addresses that a new cluster would give to pods or Services.
///
/// # Errors
/// If it has, or the configuration makes no sense. Names a free block.
pub fn check_ranges(config: &ServerConfig, machine: &[MachineNetwork]) -> Result<(), ServerError> {
    let pods = Cidr::parse_ipv4(&config.pod_cidr)
        .map_err(|error| ServerError::Config(format!("pod CIDR: {error}")))?;
    let services = service_ranges(&config.network, pods)?.cluster_ips;
    for (whose, flag, wanted, other, usual) in [
        ("pods", "--pod-cidr", pods, services, &FOR_PODS[..]),
        ("Services", "--service-cidr", services, pods, &FOR_SERVICES[..]),
    ] {
        let Some(taken) = machine.iter().find(|network| network.block.overlaps(wanted)) else {
            continue;
        };
        let remedy = first_free(usual, Some(other), machine).map_or_else(
            || format!("choose others with {flag}"),
            |free| format!("choose others, such as {flag} {free}"),
        );
        return Err(ServerError::Config(format!(
            "{whose} would get addresses of {wanted}, but this machine has a network {} at {}: {remedy}",
            taken.block, taken.interface
        )));
    }
    Ok(())
}

/// Blocks for pods and for Services that the machine has no network in, as far as there are any. A block that is given stays.
pub fn free_ranges(
    pods: Option<Cidr>,
    services: Option<Cidr>,
    machine: &[MachineNetwork],
) -> (Option<Cidr>, Option<Cidr>) {
    let pods = pods.or_else(|| first_free(&FOR_PODS, services, machine));
    (
        pods,
        services.or_else(|| first_free(&FOR_SERVICES, pods, machine)),
    )
}

fn first_free(blocks: &[&str], other: Option<Cidr>, machine: &[MachineNetwork]) -> Option<Cidr> {
    let taken = || machine.iter().map(|network| network.block).chain(other);
    let mut blocks = blocks.iter().filter_map(|block| block.parse::<Cidr>().ok());
    blocks.find(|block| !taken().any(|taken| taken.overlaps(*block)))
}

/// The default is the first of these that does not overlap the pods' addresses, so that all servers with the
/// same pod CIDR choose the same.
const USUAL: [&str; 3] = ["10.96.0.0/12", "10.112.0.0/12", "172.20.0.0/16"];

/// The prefix length of the smallest block that is taken.
const PREFIX_MAX: u8 = 24;

/// The ranges for a cluster whose pods have these addresses.
///
/// # Errors
/// Where the addresses of Services make no sense or overlap those of pods.
pub(crate) fn service_ranges(config: &NetworkConfig, pods: Cidr) -> Result<ServiceRanges, ServerError> {
    let free = free_block(pods);
    let cluster_ips = match (&config.service_cidr, free) {
        (None, Some(free)) => free,
        (None, None) => {
            let message =
                format!("pod CIDR: {pods} leaves no addresses for Services: say which with --service-cidr");
            return Err(ServerError::Config(message));
        }
        (Some(requested), free) => requested_block(requested, pods, free)?,
    };
    let node_ports = config.node_ports.clone();
    if node_ports.is_empty() || *node_ports.start() == 0 {
        let message = "node port range: write the first and the last port, such as 30000-32767";
        return Err(ServerError::Config(message.to_owned()));
    }
    Ok(ServiceRanges {
        cluster_ips,
        node_ports,
    })
}

fn free_block(pods: Cidr) -> Option<Cidr> {
    let blocks = USUAL.iter().filter_map(|block| block.parse::<Cidr>().ok());
    blocks.into_iter().find(|block| !block.overlaps(pods))
}

fn requested_block(requested: &str, pods: Cidr, free: Option<Cidr>) -> Result<Cidr, ServerError> {
    let refused = |why: String| ServerError::Config(format!("service CIDR: {why}"));
    let block = Cidr::parse_ipv4(requested).map_err(|error| refused(format!("{error}")))?;
    if block.blocks(PREFIX_MAX) == 0 {
        return Err(refused(format!(
            "`{requested}` is too small: each Service takes an address of it; write a /{PREFIX_MAX} or larger"
        )));
    }
    if block.overlaps(pods) {
        let free = free.map_or_else(String::new, |free| format!(", such as {free}"));
        return Err(refused(format!(
            "`{requested}` overlaps the pods' addresses, {pods}: choose another block{free}"
        )));
    }
    Ok(block)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outcome(service_cidr: Option<&str>, pods: &str) -> String {
        let config = NetworkConfig {
            service_cidr: service_cidr.map(str::to_owned),
            ..NetworkConfig::default()
        };
        match service_ranges(&config, pods.parse().unwrap()) {
            Ok(ranges) => ranges.cluster_ips.to_string(),
            Err(error) => error.to_string(),
        }
    }

    #[test]
    fn networks_of_the_machine_are_left_alone_and_free_addresses_are_proposed() {
        let config = ServerConfig::new("");
        let outcome = |networks: &[&str]| {
            let network = |block: &&str| MachineNetwork {
                interface: "eth0".to_owned(),
                block: block.parse().unwrap(),
            };
            let networks: Vec<_> = networks.iter().map(network).collect();
            check_ranges(&config, &networks).map_or_else(|error| error.to_string(), |()| "fine".to_owned())
        };
        assert_eq!(outcome(&["192.0.2.0/24", "172.17.0.0/16"]), "fine");
        assert_eq!(
            outcome(&["10.244.7.0/24", "10.200.0.0/24"]),
            "pods would get addresses of 10.244.0.0/16, but this machine has a network 10.244.7.0/24 at eth0: choose others, such \
             as --pod-cidr 10.42.0.0/16"
        );
        assert_eq!(
            outcome(&["10.100.0.0/16"]),
            "Services would get addresses of 10.96.0.0/12, but this machine has a network 10.100.0.0/16 at eth0: choose others, \
             such as --service-cidr 10.112.0.0/12"
        );
    }

    #[test]
    fn pods_and_services_never_share_addresses() {
        assert_eq!(outcome(None, "10.244.0.0/16"), "10.96.0.0/12");
        assert_eq!(outcome(None, "10.100.0.0/16"), "10.112.0.0/12");
        assert_eq!(outcome(Some("10.32.0.0/16"), "10.244.0.0/16"), "10.32.0.0/16");
        assert_eq!(
            outcome(Some("10.244.8.0/24"), "10.244.0.0/16"),
            "service CIDR: `10.244.8.0/24` overlaps the pods' addresses, 10.244.0.0/16: choose another block, such as 10.96.0.0/12"
        );
        assert!(outcome(Some("10.32.0.0/28"), "10.244.0.0/16").contains("too small"));
        assert!(outcome(Some("ten"), "10.244.0.0/16").contains("service CIDR: `ten` is not a block"));
    }
}
