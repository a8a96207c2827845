//! The networks of this machine, whose addresses no pod or Service of a new cluster may get.

use std::path::Path;

use skep_client::{LocalNetwork, local_networks};
use skep_server::{MachineNetwork, ServerConfig, ServerError, check_ranges, free_ranges, holds_cluster};

use crate::args::network::NetworkArgs;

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
/// If a requested range is not free.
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

fn of_machine() -> Vec<MachineNetwork> {
    local_networks()
        .into_iter()
        .map(|LocalNetwork { interface, block }| MachineNetwork { interface, block })
        .collect()
}
