//! Reads the document of a ClusterNetworkPolicy. An installed definition may admit more than the bundled one.

use serde::Deserialize;
use skep_api::{Cidr, FieldError, LabelSelector, Object, Protocol, Reason};

use super::{Action, ClusterPolicy, ClusterRule, Tier};
use crate::{
    facts::number,
    policy::{Allow, Peer, Ports, Selection, selection::Namespaces},
};

/// The most pairs of a peer and a port in one direction: each is a rule in the kernel, for each selected pod.
const PAIRS_MAX: usize = 1000;

const PROTOCOLS: [Protocol; 3] = [Protocol::Tcp, Protocol::Udp, Protocol::Sctp];

#[derive(Deserialize)]
struct Spec {
    tier: Tier,
    priority: u32,
    subject: PeerSpec,
    #[serde(default)]
    ingress: Vec<RuleSpec>,
    #[serde(default)]
    egress: Vec<RuleSpec>,
}

#[derive(Deserialize)]
struct RuleSpec {
    action: Action,
    #[serde(rename = "from", alias = "to")]
    peers: Vec<PeerSpec>,
    #[serde(default)]
    protocols: Vec<ProtocolSpec>,
}

#[derive(Deserialize)]
struct PeerSpec {
    namespaces: Option<LabelSelector>,
    pods: Option<PodsSpec>,
    networks: Option<Vec<String>>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct PodsSpec {
    namespace_selector: LabelSelector,
    pod_selector: LabelSelector,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ProtocolSpec {
    tcp: Option<TransportSpec>,
    udp: Option<TransportSpec>,
    sctp: Option<TransportSpec>,
    destination_named_port: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct TransportSpec {
    destination_port: Option<PortSpec>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
enum PortSpec {
    Number(u16),
    Range { start: u16, end: u16 },
}

impl ClusterPolicy {
    /// `None` for other objects. A rule with [faults](Self::faults) fails closed, as the API demands.
    pub fn of(object: &Object) -> Option<Self> {
        policy(object, &mut Vec::new())
    }

    /// The fields of a policy that skep cannot enforce as they are written; none for other objects.
    pub fn faults(object: &Object) -> Vec<FieldError> {
        let mut faults = Vec::new();
        policy(object, &mut faults);
        faults
    }
}

fn policy(object: &Object, faults: &mut Vec<FieldError>) -> Option<ClusterPolicy> {
    let Object::Custom(custom) = object else {
        return None;
    };
    if custom.kind != ClusterPolicy::kind() || !custom.metadata.namespace.is_empty() {
        return None;
    }
    let spec = Spec::deserialize(custom.fields.get("spec")?)
        .map_err(|error| faults.push(fault("spec", &error.to_string())))
        .ok()?;
    let Some(subject) = spec.subject.selection() else {
        faults.push(fault("spec.subject", "needs namespaces or pods"));
        return None;
    };
    Some(ClusterPolicy {
        name: custom.metadata.name.clone(),
        tier: spec.tier,
        priority: spec.priority,
        subject,
        ingress: rules(&spec.ingress, "spec.ingress", "from", faults),
        egress: rules(&spec.egress, "spec.egress", "to", faults),
    })
}

fn rules(specs: &[RuleSpec], path: &str, list: &str, faults: &mut Vec<FieldError>) -> Vec<ClusterRule> {
    let mut rules = Vec::new();
    for (index, spec) in specs.iter().enumerate() {
        let field = format!("{path}[{index}]");
        let action = spec.action;
        match spec.connections(index, &field, list, PAIRS_MAX.saturating_sub(rules.len())) {
            Ok(all) => rules.extend(
                all.into_iter()
                    .map(|connections| ClusterRule { action, connections }),
            ),
            Err(fault) => {
                faults.push(fault);
                let connections = Allow {
                    field,
                    at: [index, 0, 0],
                    peer: Peer::Anyone,
                    ports: Ports::Any,
                };
                rules.extend((action != Action::Accept).then_some(ClusterRule {
                    action: Action::Deny,
                    connections,
                }));
            }
        }
    }
    rules
}

impl RuleSpec {
    /// Every peer at every port, if these are no more than `room`.
    fn connections(
        &self,
        index: usize,
        field: &str,
        list: &str,
        room: usize,
    ) -> Result<Vec<Allow>, FieldError> {
        let ports = self.ports(field)?;
        let has_names = ports.iter().any(|ports| matches!(ports, Ports::Named(..)));
        let mut all = Vec::new();
        for (position, spec) in self.peers.iter().enumerate() {
            let field = format!("{field}.{list}[{position}]");
            if has_names && spec.networks.is_some() {
                return Err(fault(
                    &field,
                    "networks have no named ports: state the port's number",
                ));
            }
            for peer in spec.peers(&field)? {
                all.extend(ports.iter().enumerate().map(|(port, ports)| Allow {
                    field: field.clone(),
                    at: [index, position, port],
                    peer: peer.clone(),
                    ports: ports.clone(),
                }));
            }
            if all.len() > room {
                let message = format!(
                    "the rules have more than {PAIRS_MAX} pairs of a peer and a port: use ranges, or wider selectors"
                );
                return Err(fault(&field, &message));
            }
        }
        Ok(all)
    }

    fn ports(&self, field: &str) -> Result<Vec<Ports>, FieldError> {
        let mut all = Vec::from_iter(self.protocols.is_empty().then_some(Ports::Any));
        for (index, spec) in self.protocols.iter().enumerate() {
            all.extend(
                spec.ports()
                    .map_err(|message| fault(&format!("{field}.protocols[{index}]"), message))?,
            );
        }
        Ok(all)
    }
}

impl PeerSpec {
    fn selection(&self) -> Option<Selection> {
        let (namespaces, pods) = match &self.pods {
            Some(spec) => (&spec.namespace_selector, spec.pod_selector.clone()),
            None => (self.namespaces.as_ref()?, LabelSelector::default()),
        };
        let namespaces = Namespaces::Labelled(namespaces.clone());
        Some(Selection { namespaces, pods })
    }

    fn peers(&self, field: &str) -> Result<Vec<Peer>, FieldError> {
        if let Some(selection) = self.selection() {
            return Ok(vec![Peer::Pods(selection)]);
        }
        let Some(networks) = &self.networks else {
            return Err(fault(
                field,
                "skep has the peers namespaces, pods and networks: use an EgressPolicy for domain names",
            ));
        };
        let block = |(index, text): (usize, &String)| match Cidr::parse_lenient(text) {
            Some(block) => Ok(Peer::Addresses(block, Vec::new())),
            None => Err(fault(
                &format!("{field}.networks[{index}]"),
                "is no block of addresses such as 192.0.2.0/24",
            )),
        };
        networks.iter().enumerate().map(block).collect()
    }
}

impl ProtocolSpec {
    fn ports(&self) -> Result<Vec<Ports>, &'static str> {
        let protocols = PROTOCOLS.map(number);
        if let Some(name) = &self.destination_named_port {
            return Ok(protocols
                .map(|protocol| Ports::Named(protocol, name.clone()))
                .into());
        }
        let mut stated = protocols.into_iter().zip([&self.tcp, &self.udp, &self.sctp]);
        let (protocol, spec) = stated
            .find_map(|(protocol, spec)| Some((protocol, spec.as_ref()?)))
            .ok_or("needs tcp, udp, sctp or destinationNamedPort")?;
        Ok(vec![match spec.destination_port {
            None => Ports::Of(protocol),
            Some(PortSpec::Number(port)) => Ports::Range(protocol, port, port),
            Some(PortSpec::Range { start, end }) if start < end => Ports::Range(protocol, start, end),
            Some(PortSpec::Range { .. }) => return Err("the range's start must be below its end"),
        }])
    }
}

fn fault(field: &str, message: &str) -> FieldError {
    FieldError::new(field, Reason::Invalid, message.to_owned())
}
