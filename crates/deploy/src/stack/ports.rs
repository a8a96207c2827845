//! Warns of published ports that will not lead to the stack.

use std::{
    io::ErrorKind,
    net::{Ipv4Addr, TcpListener, UdpSocket},
};

use serde_json::Value;
use skep_api::stack::LOCALHOST;
use skep_client::Context;
use skep_deploy_compose::Site;

use super::inventory::{Item, items};

/// To be called before the Services are written: afterwards the agent has their ports.
pub(super) fn warn(ctx: &Context, site: &Site, wanted: &[Item], live: &[Item]) {
    let is_published = |item: &&Item| item.object["spec"]["type"] == "LoadBalancer";
    let held = live
        .iter()
        .filter(is_published)
        .flat_map(|old| items(&old.object["spec"]["ports"]));
    let held: Vec<&Value> = held.map(|port| &port["port"]).collect();
    for service in wanted.iter().filter(is_published) {
        let id = &service.id;
        if !site.opens_localhost
            && live
                .iter()
                .any(|old| old.id == *id && old.annotation(LOCALHOST).is_some())
        {
            ctx.warn(format_args!(
                "{id} is no longer at 127.0.0.1: only an administrator's deployment opens ports there"
            ));
        }
        let new = items(&service.object["spec"]["ports"]).filter(|port| !held.contains(&&port["port"]));
        for port in new.filter(|port| site.node.is_some() && is_in_use(port)) {
            ctx.warn(format_args!("{id}: port {} of this machine is in use, and may not lead to the service: end its program, or publish another one", port["port"]));
        }
    }
}

fn is_in_use(port: &Value) -> bool {
    let number = port["port"]
        .as_u64()
        .and_then(|number| u16::try_from(number).ok());
    let address = (Ipv4Addr::UNSPECIFIED, number.unwrap_or(0));
    let error = match port["protocol"].as_str() {
        Some("TCP") => TcpListener::bind(address).err(),
        Some("UDP") => UdpSocket::bind(address).err(),
        _ => None,
    };
    error.is_some_and(|error| error.kind() == ErrorKind::AddrInUse)
}
