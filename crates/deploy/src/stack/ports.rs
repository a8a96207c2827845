//! Warns of published ports that will not lead to the stack.

use std::{
    io::ErrorKind,
    net::{IpAddr, Ipv4Addr, TcpListener, UdpSocket},
};

use skep_api::{Event, Protocol, Service, ServicePort, ServiceType, stack::LOCALHOST};
use skep_client::{Context, errors::if_permitted, live};
use skep_deploy_compose::Site;

use super::inventory::{Item, selector};

/// To be called before the Services are written: afterwards the agent has their ports.
pub(super) fn warn(ctx: &Context, site: &Site, wanted: &[Item], live: &[Item]) {
    let held = live
        .iter()
        .filter_map(load_balancer)
        .flat_map(|old| &old.spec.ports);
    let held: Vec<i32> = held.map(|port| port.port).collect();
    for item in wanted {
        let Some(service) = load_balancer(item) else {
            continue;
        };
        let id = &item.id;
        if !site.opens_localhost
            && item.annotation(LOCALHOST).is_none()
            && live
                .iter()
                .any(|old| old.id == *id && old.annotation(LOCALHOST).is_some())
        {
            ctx.warn(format_args!(
                "{id} is no longer at 127.0.0.1: only an administrator's deployment opens ports there"
            ));
        }
        let new = service
            .spec
            .ports
            .iter()
            .filter(|port| !held.contains(&port.port));
        for port in new.filter(|port| site.node.is_some() && is_in_use(Ipv4Addr::UNSPECIFIED.into(), port)) {
            ctx.warn(format_args!("{id}: port {} of this machine is in use, and may not lead to the service: end its program, or publish another one", port.port));
        }
    }
}

/// A sentence for each published port of a stack that a program of this machine keeps. The node's event says that the program
/// has won, and a trial that it still listens.
///
/// # Errors
/// If the server refuses.
pub async fn port_conflicts(ctx: &Context, stack: &str) -> anyhow::Result<Vec<String>> {
    let mut conflicts = Vec::new();
    for Service {
        metadata,
        spec,
        status,
    } in live::list_as::<Service>(ctx, stack, &selector(stack)).await?
    {
        let addresses = || {
            status
                .load_balancer
                .ingress
                .iter()
                .filter_map(|entry| entry.ip.parse().ok())
        };
        for port in spec
            .ports
            .iter()
            .filter(|port| addresses().any(|address| is_in_use(address, port)))
        {
            let events = if_permitted(live::list_as::<Event>(ctx, stack, "").await)?.unwrap_or_default();
            let reports = |event: &Event| {
                event.reason == "MachinePortInUse" && event.involved_object.name == metadata.name
            };
            if events.iter().any(reports) {
                conflicts.push(format!(
                    "port {} leads to a program of this machine, not to service/{}: end that program, or publish another port",
                    port.port, metadata.name
                ));
            }
        }
    }
    Ok(conflicts)
}

fn load_balancer(item: &Item) -> Option<&Service> {
    item.get::<Service>()
        .filter(|service| service.spec.r#type == ServiceType::LoadBalancer)
}

fn is_in_use(address: IpAddr, port: &ServicePort) -> bool {
    let address = (address, u16::try_from(port.port).unwrap_or(0));
    let error = match port.protocol {
        Protocol::Tcp => TcpListener::bind(address).err(),
        Protocol::Udp => UdpSocket::bind(address).err(),
        Protocol::Sctp => None,
    };
    error.is_some_and(|error| error.kind() == ErrorKind::AddrInUse)
}
