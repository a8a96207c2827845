//! Connections that a service sends on to its endpoints.

use std::net::IpAddr;

use skep_api::{IpFamily, Kind, ObjectKey, Service, ServicePort};

use super::{
    Destination, End, Port, Reachability, Reason, Server, judge_both, node_at, refused_as_plaintext,
};
use crate::{
    facts::{Facts, Frontend, frontends, number},
    planner::{Backends, Locality},
};

/// A port of a service, and how clients come to it.
pub(super) struct ServicePath<'a> {
    service: &'a Service,
    port: &'a ServicePort,
    /// The node whose address and port clients connect to.
    by: Option<(IpAddr, u16, &'a str)>,
    is_cluster_ip: bool,
    family: IpFamily,
}

impl<'a> ServicePath<'a> {
    /// By the name of the service, or its cluster IP.
    pub(super) fn of_service(
        facts: &'a Facts,
        key: &ObjectKey,
        to: &Destination,
    ) -> Result<Self, Reachability> {
        let service = facts.get::<Service>(key);
        let service = service.ok_or_else(|| Reason::Unknown(Kind::Service, key.clone()))?;
        let port = port_of(service, to)?;
        let by = None;
        Ok(Self {
            service,
            port,
            by,
            is_cluster_ip: true,
            family: service.families()[0],
        })
    }

    /// By an address; `None` where no service has it, or the port of a node that it is the address of.
    pub(super) fn at(
        facts: &'a Facts,
        address: IpAddr,
        to: &Destination,
    ) -> Result<Option<Self>, Reachability> {
        let node = node_at(facts, address);
        let family = IpFamily::of(address);
        if let Some(Port::Number(port)) = to.port {
            let at = |address| Frontend {
                address,
                protocol: number(to.protocol),
                port,
            };
            let of_node = node.map(|name| (at(None), Some((address, port, name))));
            for (wanted, by) in [(at(Some(address)), None)].into_iter().chain(of_node) {
                let service = facts.services_behind(wanted).next();
                let Some(service) = service
                    .and_then(|key| facts.get::<Service>(key))
                    .filter(|service| service.families().contains(&family))
                else {
                    continue;
                };
                let mut ports = frontends(service).into_iter();
                let port = ports.find_map(|(frontend, _, port)| (frontend == wanted).then_some(port));
                let is_cluster_ip = facts.service_at(address).is_some();
                return Ok(port.map(|port| Self {
                    service,
                    port,
                    by,
                    is_cluster_ip,
                    family,
                }));
            }
        }
        let service = facts.service_at(address);
        service
            .map(|key| {
                Self::of_service(facts, key, to).map(|service_path| Self {
                    family,
                    ..service_path
                })
            })
            .transpose()
    }

    /// Whether each endpoint is reached; the first refusal decides.
    pub(super) fn judge<'b>(
        &'b self,
        facts: &'b Facts,
        mut client: End<'b>,
    ) -> Result<Reachability, Reachability> {
        let mut before = Vec::new();
        if let (Some((address, port, node)), Some((_, pod))) = (self.by, client.party.pod)
            && *pod.node != *node
        {
            // Another node sees the address of the pod's node.
            let there = judge_both(
                facts,
                client,
                End::at(facts, address),
                (number(self.port.protocol), port),
            );
            if !there.allowed {
                return Ok(there);
            }
            before = there.reasons;
            client = End::of_node(facts, &pod.node)?;
        }
        let node = client.party.pod.map(|(_, pod)| &*pod.node).or(client.of_node);
        let endpoints = self.endpoints(facts, node.unwrap_or_default())?;
        let protocol = number(self.port.protocol);
        let is_diverted = self.is_cluster_ip && client.party.pod.is_some();
        let answers = endpoints.into_iter().map(|(server, port)| {
            refused_as_plaintext(facts, client, server, (protocol, port), is_diverted).unwrap_or_else(|| {
                judge_both(facts, self.seen(facts, client, server), server, (protocol, port))
            })
        });
        let mut answer = Reachability::of_all(answers).expect("there is an endpoint");
        answer.reasons.splice(..0, before);
        Ok(answer)
    }

    /// The endpoints for clients on a node, with their ports; at least one.
    pub(super) fn endpoints<'b>(
        &self,
        facts: &'b Facts,
        node: &str,
    ) -> Result<Vec<(End<'b>, u16)>, Reachability> {
        let locality = Locality {
            family: self.family,
            node,
            zone: "",
            api_port: Service::API_TARGET_PORT,
            unreachable: &std::collections::BTreeSet::new(),
        };
        let backends = Backends::of(facts, self.service, self.port, locality);
        if backends.all.is_empty() {
            return Err(Reason::NoEndpoint(self.service.metadata.key()).into());
        }
        let targets = backends.all.into_iter();
        Ok(targets
            .map(|(address, port)| (End::at(facts, address), port))
            .collect())
    }

    /// The client as the endpoint sees it: a node that sends connections on to another one does so with its own address.
    fn seen<'b>(&'b self, facts: &'b Facts, client: End<'b>, server: End<'_>) -> End<'b> {
        let is_elsewhere = |node: &str| server.party.pod.is_some_and(|(_, pod)| *pod.node != *node);
        match self.by {
            Some((_, _, node)) if client.party.pod.is_none() && is_elsewhere(node) => {
                End::of_node(facts, node).unwrap_or(client)
            }
            _ => client,
        }
    }
}

fn port_of<'a>(service: &'a Service, to: &Destination) -> Result<&'a ServicePort, Reachability> {
    let ports = &service.spec.ports;
    let wanted = match (&to.port, ports.as_slice()) {
        (None, [only]) => return Ok(only),
        (None, _) => return Err(Reason::NoPort.into()),
        (Some(wanted), _) => wanted,
    };
    let is_wanted = |port: &&ServicePort| {
        port.protocol == to.protocol
            && match wanted {
                Port::Number(number) => port.port == i32::from(*number),
                Port::Name(name) => port.name == *name,
            }
    };
    let missing = || Reason::NoSuchPort {
        server: Server::Service(service.metadata.key()),
        port: wanted.clone(),
        protocol: to.protocol,
    };
    ports.iter().find(is_wanted).ok_or_else(|| missing().into())
}
