//! Decides whether a client may connect to a server, with the same evaluation of policies as the nftables rules.

mod answer;
mod cuts;
mod ends;
mod gateway;
mod ingress;
mod names;
mod service_path;

pub use answer::{Reachability, Reason};
pub use cuts::{Cut, Cuts, Group, cuts};
pub use ends::{Client, Destination, ParseEndError, Port, Server};

use std::net::IpAddr;

use skep_api::{IpFamily, Kind, Node, ObjectKey, PolicyType, Protocol};
use skep_net_gateway::{GatewayKind, Trace};

use self::service_path::ServicePath;
use crate::{
    facts::{Facts, Pod, number},
    mesh,
    planner::{address_in, address_of, gateway_of},
    policy::{Party, judge},
};

/// Evaluates the policies of both ends of a connection. Host names stand for hosts of Ingresses, or else outside the cluster;
/// [`Destination::resolved`] finds those of the cluster.
///
/// A connection to a service is allowed if it is allowed to each of its endpoints.
pub fn can_reach(facts: &Facts, from: &Client, to: &Destination) -> Reachability {
    can_reach_by(facts, from, to, &[])
}

/// As [`can_reach`], with the ways through Gateways for [`Destination::question`]. All have to be open, and that of an Ingress too.
pub fn can_reach_by(facts: &Facts, from: &Client, to: &Destination, traces: &[Trace]) -> Reachability {
    let client = match from {
        Client::Pod(key) => End::of_pod(facts, key),
        Client::Node(name) => End::of_node(facts, name),
        Client::Address(address) => Ok(End::at(facts, *address)),
    };
    match client.and_then(|client| connect(facts, client, to, traces)) {
        Ok(answer) | Err(answer) => answer,
    }
}

/// An end of a connection, and the node whose address it has, where it is one of a node's own processes.
#[derive(Clone, Copy, Default)]
struct End<'a> {
    party: Party<'a>,
    of_node: Option<&'a str>,
}

impl<'a> End<'a> {
    fn of_pod(facts: &'a Facts, key: &'a ObjectKey) -> Result<Self, Reachability> {
        let Some(pod) = facts.pod(key) else {
            return Err(Reason::Unknown(Kind::Pod, key.clone()).into());
        };
        if pod.host_network {
            return Self::of_node(facts, &pod.node);
        }
        let Some(address) = pod.address else {
            return Err(Reason::NotRunning(key.clone()).into());
        };
        let party = Party {
            address: Some(address),
            pod: Some((key, pod)),
            ..Party::default()
        };
        Ok(Self { party, of_node: None })
    }

    fn of_node(facts: &'a Facts, name: &'a str) -> Result<Self, Reachability> {
        let key = ObjectKey::cluster(name);
        let Some(node) = facts.get::<Node>(&key) else {
            return Err(Reason::Unknown(Kind::Node, key).into());
        };
        let party = Party {
            address: address_of(node),
            also: gateway_of(node),
            ..Party::default()
        };
        Ok(Self {
            party,
            of_node: Some(name),
        })
    }

    fn at(facts: &'a Facts, address: IpAddr) -> Self {
        if let Some(node) = node_at(facts, address).and_then(|name| Self::of_node(facts, name).ok()) {
            return if address.is_ipv6() {
                node.over_ipv6(facts)
            } else {
                node
            };
        }
        let party = Party {
            address: Some(address),
            pod: facts.pod_at(address),
            ..Party::default()
        };
        Self { party, of_node: None }
    }

    /// A pod or node with its IPv6 addresses.
    fn over_ipv6(mut self, facts: &Facts) -> Self {
        let Some(prefix) = facts.ipv6() else { return self };
        if let Some(node) = self
            .of_node
            .and_then(|name| facts.get::<Node>(&ObjectKey::cluster(name)))
        {
            self.party.address = address_in(node, IpFamily::IPv6);
            self.party.also = self.party.also.map(|gateway| prefix.address(gateway));
        } else if self.party.pod.is_some() {
            self.party.address = self.party.address.map(|address| prefix.address(address));
        }
        self
    }

    fn is_ipv6(&self) -> bool {
        self.party.address.is_some_and(|address| address.is_ipv6())
    }
}

fn node_at(facts: &Facts, address: IpAddr) -> Option<&str> {
    let mut nodes = facts.list::<Node>(None);
    let node = nodes.find(|(_, node)| address_in(node, IpFamily::of(address)) == Some(address));
    node.map(|(key, _)| key.name.as_str())
}

/// An `Err` is an answer that is settled before policies are evaluated.
fn connect(
    facts: &Facts,
    client: End<'_>,
    to: &Destination,
    traces: &[Trace],
) -> Result<Reachability, Reachability> {
    let is_ipv4 = matches!(to.server, Server::Address(address) if address.is_ipv4());
    if is_ipv4 && facts.primary().is_ipv6() && client.party.pod.is_some() {
        return Err(Reason::NotRouted(
            "the cluster's pods have IPv6 only, and no route to an IPv4 address".to_owned(),
        )
        .into());
    }
    let of_ingress = ingress::Host::find(facts, to).and_then(|host| host.judge(facts, client));
    if of_ingress.is_some() || !traces.is_empty() {
        let serving = traces
            .iter()
            .filter(|trace| trace.is_listening || of_ingress.is_none());
        let of_gateways = Vec::from_iter(serving)
            .into_iter()
            .map(|trace| gateway::judge(facts, client, to, trace));
        let answers = of_ingress.into_iter().chain(of_gateways);
        return Ok(Vec::from_iter(answers.flat_map(|answer| answer.reasons)).into());
    }
    let server = match &to.server {
        Server::Service(key) => return ServicePath::of_service(facts, key, to)?.judge(facts, client),
        Server::Gateway(_) if matches!(to.port, Some(Port::Name(_))) => {
            return Err(Reason::NotRouted("write the port of the listener as a number".to_owned()).into());
        }
        Server::Gateway(key) => {
            let name = GatewayKind::Gateway.named(key.clone());
            return Err(Reason::NotRouted(format!("skep serves no {name}")).into());
        }
        Server::Pod(key) => End::of_pod(facts, key)?,
        Server::Node(name) => End::of_node(facts, name)?,
        Server::Address(address) => End::at(facts, *address),
        Server::Host(name) => {
            let party = Party {
                host: Some(name),
                ..Party::default()
            };
            End { party, of_node: None }
        }
    };
    if let Some(address) = server.party.address
        && let Some(service_path) = ServicePath::at(facts, address, to)?
    {
        return service_path.judge(facts, client);
    }
    let port = port_of(server, to)?;
    Ok(refused_as_plaintext(facts, client, server, port, true)
        .unwrap_or_else(|| judge_both(facts, client, server, port)))
}

/// The protocol and number of the port, which pods may have a name for.
fn port_of(server: End<'_>, to: &Destination) -> Result<(u8, u16), Reachability> {
    let protocol = number(to.protocol);
    let number = match &to.port {
        None => return Err(Reason::NoPort.into()),
        Some(Port::Number(number)) => Some(*number),
        Some(Port::Name(name)) => {
            let pod = server.party.pod;
            pod.and_then(|(_, pod)| pod.ports_named(name, protocol).next())
        }
    };
    let missing = || Reason::NoSuchPort {
        server: to.server.clone(),
        port: to.port.clone().expect("a port was asked for"),
        protocol: to.protocol,
    };
    let number = number.ok_or_else(missing)?;
    Ok((protocol, number))
}

/// The decisions of the policies at both ends.
fn judge_both(facts: &Facts, client: End<'_>, server: End<'_>, port: (u8, u16)) -> Reachability {
    let (client, server) = if facts.primary().is_ipv6() || client.is_ipv6() || server.is_ipv6() {
        (client.over_ipv6(facts), server.over_ipv6(facts))
    } else {
        (client, server)
    };
    let mut reasons = Vec::new();
    let policies = |direction, (key, pod): (&ObjectKey, &Pod), peer| Reason::Policies {
        pod: key.clone(),
        direction,
        verdict: judge(facts, direction, (key, pod), peer, port),
    };
    match (client.party.pod, server.party.pod) {
        (Some((one, _)), Some((other, _))) if one == other => {
            return Reachability::from(vec![Reason::Itself(one.clone())]);
        }
        (Some(pod), _) => reasons.push(policies(PolicyType::Egress, pod, server.party)),
        (None, _) => {}
    }
    if let Some((key, pod)) = server.party.pod {
        reasons.push(match client.of_node {
            Some(node) if *pod.node == *node => Reason::OwnNode(key.clone()),
            _ => policies(PolicyType::Ingress, (key, pod), client.party),
        });
    }
    Reachability::from(reasons)
}

/// The refusal by a pod that requires mutual TLS. `is_diverted` is true if a proxy of the client would carry the connection.
fn refused_as_plaintext(
    facts: &Facts,
    client: End<'_>,
    server: End<'_>,
    (protocol, port): (u8, u16),
    is_diverted: bool,
) -> Option<Reachability> {
    let (key, pod) = server.party.pod?;
    let has_proxy = match client.party.pod {
        Some((key, _)) => mesh::mode(facts, &key.namespace).is_some(),
        None => client.of_node.is_some(),
    };
    let is_accepted = protocol != number(Protocol::Tcp)
        || has_proxy && is_diverted
        || client.of_node == Some(&*pod.node)
        || mesh::Policy::of(facts, key).accepts_plaintext(port);
    (!is_accepted).then(|| Reason::Plaintext(key.clone()).into())
}
