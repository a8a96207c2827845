//! Why a pod lacks a second interface.

use std::{io, net::IpAddr};

use skep_net_plan::{Cidr, attachment::HardwareAddress};

#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error("address {0} is in use by the device {1}: switch that off, or give the pod another address")]
    InUse(IpAddr, HardwareAddress),
    #[error("address {0} is the node's own: give the pod another address")]
    OfNode(IpAddr),
    #[error("address {0} is within {1}, which the cluster uses for pods or Services: choose another subnet")]
    OfCluster(IpAddr, Cidr),
    #[error(
        "no DHCP server answers: check the cable, the server's free addresses, and that the switch or hypervisor allows further MAC addresses"
    )]
    NoServer,
    #[error("the DHCP server has refused address {0}: asking for a new one")]
    Refused(IpAddr),
    #[error("the lease of address {0} has expired: asking for a new one")]
    Expired(IpAddr),
    #[error("`default-route` needs a gateway in the interface's subnet: state one")]
    NoGateway,
    #[error(transparent)]
    Kernel(#[from] skep_net_kernel::Error),
    #[error("cannot use the interface")]
    Io(#[from] io::Error),
}
