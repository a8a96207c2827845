//! The rules of a service: elements of shared maps, and chains of its own only if it needs them.

use std::net::IpAddr;

use skep_api::{Cidr, Exposure, ObjectKey, Service, ServicePort, SessionAffinity, TrafficPolicy};

use super::{
    backends::{Backends, Locality, Target},
    base::{ALL_PORTS, ENDPOINTS, NODE_ENDPOINTS, NODE_PORTS, REFUSE, SERVICES, VIRTUAL_IPS, rule, verdict},
    kubelet,
    listeners::{Ports, yields},
    part::{Part, Shared},
    shared,
    sticky::{self, Sticky},
};
use crate::{
    facts::{Facts, Frontend, FrontendKind, frontends},
    rules::{self, Data, Field, Key, Name, Rule, Step, Test, Value, Verdict},
};

/// The rules of a service.
pub(super) fn part(
    facts: &Facts,
    key: &ObjectKey,
    locality: Locality<'_>,
    pods: Cidr,
    listeners: &Ports,
) -> Part {
    let mut part = Part::default();
    let service = facts.get::<Service>(key);
    let Some(service) = service.filter(|service| service.families().contains(&locality.family)) else {
        return part;
    };
    let mut known: Option<(&ServicePort, Backends)> = None;
    for (frontend, kind, port) in frontends(service) {
        if frontend
            .address
            .is_some_and(|address| !locality.family.has(address))
        {
            continue;
        }
        if let Some(address) = frontend.address.filter(|_| is_virtual(service, kind))
            && facts.owner_of(address) == Some(key)
        {
            part.element(VIRTUAL_IPS, vec![Value::Address(address)], None);
        }
        // Two services may claim the same external IP, and a service may list an address twice.
        if facts.services_behind(frontend).next() != Some(key) || part.has(&frontend) {
            continue;
        }
        if listeners.contains(&(frontend.protocol, frontend.port)) && yields(service, frontend, kind, port) {
            continue;
        }
        let backends = match known.take() {
            Some((of, backends)) if std::ptr::eq(of, port) => backends,
            _ => Backends::of(facts, service, port, locality),
        };
        let addresses = backends
            .all
            .iter()
            .chain(&backends.local)
            .map(|(address, _)| *address);
        for address in addresses.filter(|address| !pods.contains(*address)) {
            part.share(Shared::OuterEndpoint(address));
        }
        let frontend_rules = FrontendRules {
            service,
            frontend,
            kind,
            port,
            backends: &backends,
            pods,
        };
        if kind == FrontendKind::Cluster
            && service.has_all_ports()
            && service.spec.ports.first() == Some(port)
        {
            frontend_rules.forward_all_ports(&mut part);
        }
        let entry = frontend_rules.entry_verdict(&mut part);
        let map = frontend.map();
        let key = frontend.key();
        part.verdict(map, key, entry);
        known = Some((port, backends));
    }
    if service.is_api()
        && let Some(proxy) = Backends::api_proxy(facts, locality).local.pop()
    {
        kubelet::add(&mut part, facts, pods, proxy);
    }
    part
}

/// True if the address belongs to the service only, so that its other ports are rejected.
fn is_virtual(service: &Service, kind: FrontendKind) -> bool {
    kind == FrontendKind::Cluster
        || kind == FrontendKind::LoadBalancer && service.exposure() == Some(Exposure::Pool)
}

/// A frontend of a service, with its endpoints.
struct FrontendRules<'a> {
    service: &'a Service,
    frontend: Frontend,
    kind: FrontendKind,
    port: &'a ServicePort,
    backends: &'a Backends,
    /// The addresses of all pods.
    pods: Cidr,
}

impl FrontendRules<'_> {
    /// Sends the other ports of the cluster IP to the same endpoints. Without endpoints they are refused, as usual.
    fn forward_all_ports(&self, part: &mut Part) {
        let Some(address) = self.frontend.address.filter(|_| !self.backends.all.is_empty()) else {
            return;
        };
        let redirect = |(address, _): &Target| vec![Step::Redirect(rules::Target::Address(*address))];
        let name: Name = format!("all-ports/{}", self.service.metadata.key()).into();
        part.chain(
            name.clone(),
            sticky::one_of(self.backends.all.iter().map(redirect)),
        );
        part.verdict(ALL_PORTS, vec![Value::Address(address)], Verdict::Goto(name));
    }

    fn entry_verdict(&self, part: &mut Part) -> Verdict {
        let spec = &self.service.spec;
        if self.backends.all.is_empty() {
            return goto(REFUSE);
        }
        let is_local = |policy: Option<TrafficPolicy>| policy == Some(TrafficPolicy::Local);
        if self.kind == FrontendKind::Cluster {
            return if !is_local(spec.internal_traffic_policy) {
                self.to(&self.backends.all, "all", part)
            } else if self.backends.local.is_empty() {
                Verdict::Drop
            } else {
                self.to(&self.backends.local, "local", part)
            };
        }
        let all = self.to(&self.backends.all, "all", part);
        let mut rules = self.source_ranges();
        if is_local(spec.external_traffic_policy) {
            rules.extend(self.external_clients(&all, part));
        } else if rules.is_empty() {
            return all;
        } else {
            rules.push(rule([verdict(all)]));
        }
        let name = format!("{}/{}", sticky::id(self.service, self.port), self.frontend.name());
        let name: Name = format!("from/{name}").into();
        part.chain(name.clone(), rules);
        Verdict::Goto(name)
    }

    /// The verdict that leads to one of the endpoints.
    fn to(&self, targets: &[Target], which: &str, part: &mut Part) -> Verdict {
        if self.service.spec.session_affinity == SessionAffinity::ClientIP {
            return Sticky {
                service: self.service,
                port: self.port,
            }
            .chain(targets, which, part);
        }
        let map = if self.frontend.address.is_some() {
            ENDPOINTS
        } else {
            NODE_ENDPOINTS
        };
        for (slot, (address, port)) in (0..).zip(targets) {
            let mut key = self.frontend.key();
            key.push(Value::Number(slot));
            part.element(map, key, Some(Data::Target(*address, *port)));
        }
        let endpoints = u32::try_from(targets.len()).unwrap_or(u32::MAX);
        let is_for_node = self.frontend.address.is_none();
        let shared = if is_for_node {
            Shared::PickForNode
        } else {
            Shared::Pick
        };
        part.share(shared(endpoints));
        Verdict::Goto(shared::pick(is_for_node, endpoints))
    }

    /// Drops clients outside `loadBalancerSourceRanges`.
    fn source_ranges(&self) -> Vec<Rule> {
        let ranges = &self.service.spec.load_balancer_source_ranges;
        let blocks = ranges.iter().filter_map(|text| Cidr::parse_lenient(text));
        let blocks = blocks.filter(|block| block.address.is_ipv4() == self.pods.address.is_ipv4());
        let mut steps: Vec<Step> = blocks
            .map(|block| Step::Test(Field::Source, Test::Outside(block)))
            .collect();
        if self.kind != FrontendKind::LoadBalancer || ranges.is_empty() {
            return Vec::new();
        }
        steps.push(verdict(Verdict::Drop));
        vec![Rule(steps)]
    }

    /// For `externalTrafficPolicy: Local`: clients outside the cluster reach endpoints of this node only; pods and this node's
    /// processes reach all.
    fn external_clients(&self, all: &Verdict, part: &mut Part) -> Vec<Rule> {
        let from_pod = Step::Test(Field::Source, Test::Within(self.pods));
        let mut rules = vec![
            rule([from_pod, verdict(all.clone())]),
            rule([Step::FromNode, verdict(all.clone())]),
        ];
        let local = &self.backends.local;
        if local.is_empty() {
            rules.push(rule([verdict(Verdict::Drop)]));
        } else if self.service.spec.session_affinity == SessionAffinity::ClientIP {
            rules.push(rule([verdict(self.to(local, "local", part))]));
        } else {
            rules.extend(sticky::one_of(
                local.iter().map(|target| sticky::redirect(self.port, *target)),
            ));
        }
        rules
    }
}

impl Frontend {
    fn map(&self) -> &'static str {
        if self.address.is_some() {
            SERVICES
        } else {
            NODE_PORTS
        }
    }

    fn key(&self) -> Key {
        let address = self.address.map(Value::Address);
        let rest = [Value::Protocol(self.protocol), Value::Port(self.port)];
        address.into_iter().chain(rest).collect()
    }

    /// Its part of a chain name.
    fn name(&self) -> String {
        let address = self
            .address
            .as_ref()
            .map_or_else(|| "node".to_owned(), IpAddr::to_string);
        format!("{}-{}", address.replace(':', "."), self.port)
    }
}

impl Part {
    fn has(&self, frontend: &Frontend) -> bool {
        self.has_element(frontend.map(), &frontend.key())
    }
}

fn goto(chain: &str) -> Verdict {
    Verdict::Goto(chain.into())
}
