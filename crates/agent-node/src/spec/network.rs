//! Which namespaces a container is in, and what comes with the network's.

use std::net::IpAddr;

use skep_agent_runtime::{ContainerSpec, NetworkMode, PortMapping};
use skep_api::{Container, Pod, Protocol, SecurityContext};

use super::{ContainerKind, Inputs, SpecError, compose_node, dns, names::hostname, security, unconnected};

/// Puts the container into its namespaces. What the owner of the network's decides for all (host name, name servers,
/// hosts, ports) is stated on the owner only: the engine refuses it elsewhere.
pub(super) fn apply(spec: &mut ContainerSpec, pod: &Pod, inputs: &Inputs<'_>) -> Result<(), SpecError> {
    dns::check(pod)?;
    if let Some(port) = pod
        .spec
        .host_ports()
        .find(|port| !port.host_ip.is_empty() && port.host_ip.parse::<IpAddr>().is_err())
    {
        return Err(SpecError::HostIp(port.host_ip.chars().take(100).collect()));
    }
    spec.network = mode(pod, inputs)?;
    spec.ipc_mode = ipc_mode(pod, inputs);
    spec.pid_mode = pid_mode(pod, inputs);
    if matches!(spec.network, NetworkMode::Container(_)) {
        return Ok(());
    }
    spec.dns = dns::for_pod(pod, inputs.dns);
    spec.extra_hosts = extra_hosts(pod);
    if matches!(spec.network, NetworkMode::Bridge { .. }) {
        spec.hostname = hostname(pod);
        if inputs.kind != ContainerKind::Init {
            spec.ports = ports(pod);
        }
    }
    if let Some(own) = inputs.own {
        unconnected::apply(spec, pod, inputs.address, own)?;
    }
    compose_node::join_networks(spec, pod)
}

/// True for a container that joins the holder's namespaces.
pub(super) fn joins(pod: &Pod, inputs: &Inputs<'_>) -> bool {
    (needs_holder(pod) || inputs.holder.is_some()) && inputs.kind != ContainerKind::Holder
}

fn mode(pod: &Pod, inputs: &Inputs<'_>) -> Result<NetworkMode, SpecError> {
    if pod.spec.host_network {
        return Ok(NetworkMode::Host);
    }
    if joins(pod, inputs) {
        return inputs
            .holder
            .map(|id| NetworkMode::Container(id.to_owned()))
            .ok_or(SpecError::NoHolder);
    }
    let address = inputs.address.ok_or(SpecError::NoAddress)?;
    Ok(match inputs.own {
        Some(_) => NetworkMode::None,
        None => NetworkMode::Bridge {
            network: inputs.network.to_owned(),
            address,
        },
    })
}

fn ipc_mode(pod: &Pod, inputs: &Inputs<'_>) -> String {
    match inputs.holder {
        _ if pod.spec.host_ipc => "host".to_owned(),
        _ if inputs.kind == ContainerKind::Holder => "shareable".to_owned(),
        Some(id) if joins(pod, inputs) => format!("container:{id}"),
        _ => String::new(),
    }
}

fn pid_mode(pod: &Pod, inputs: &Inputs<'_>) -> String {
    match inputs.holder {
        _ if pod.spec.host_pid => "host".to_owned(),
        Some(id) if pod.spec.share_process_namespace == Some(true) && joins(pod, inputs) => {
            format!("container:{id}")
        }
        _ => String::new(),
    }
}

fn extra_hosts(pod: &Pod) -> Vec<String> {
    let aliases = pod.spec.host_aliases.iter();
    aliases
        .flat_map(|alias| {
            alias
                .hostnames
                .iter()
                .map(move |name| format!("{name}:{}", alias.ip))
        })
        .collect()
}

fn ports(pod: &Pod) -> Vec<PortMapping> {
    let ports = pod.spec.containers.iter().flat_map(|container| &container.ports);
    ports
        .filter_map(|port| {
            let host = u16::try_from(port.host_port).ok().filter(|host| *host != 0)?;
            Some(PortMapping {
                container: u16::try_from(port.container_port).ok()?,
                host,
                host_ip: port.host_ip.clone(),
                protocol: match port.protocol {
                    Protocol::Tcp => "tcp",
                    Protocol::Udp => "udp",
                    Protocol::Sctp => "sctp",
                },
            })
        })
        .collect()
}

/// True for pods whose containers share namespaces, or whose second interfaces have to outlast a container.
pub fn needs_holder(pod: &Pod) -> bool {
    let changes_network = |container: &Container| {
        let context = container.security_context.as_deref();
        context.is_some_and(|context| context.privileged == Some(true) || may_change_network(context))
    };
    pod.spec.lasting_containers().count() > 1
        || pod
            .metadata
            .annotations
            .contains_key(skep_net_plan::attachment::ASSIGNMENT)
        || (!pod.spec.host_network && pod.spec.init_containers.iter().any(changes_network))
}

fn may_change_network(context: &SecurityContext) -> bool {
    let added = context
        .capabilities
        .iter()
        .flat_map(|capabilities| &capabilities.add);
    security::capabilities(&added.cloned().collect::<Vec<_>>())
        .iter()
        .any(|right| ["NET_ADMIN", "ALL"].contains(&right.as_str()))
}
