//! The rules of the policies of one namespace, for the node's pods.

mod tiers;

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    sync::Arc,
};

use skep_api::{Cidr, EgressPolicy, NetworkPolicy, PolicyType};

use super::{
    base::{EGRESS, INGRESS, rule, verdict},
    groups::Members,
    part::Part,
    pods::LocalPod,
    stack::Stack,
};
use crate::{
    facts::Facts,
    links::hash,
    policy::{Allow, Peer, Policy, Ports, Selection, Tiers, restricting},
    rules::{ConnectionState, Field, Name, Rule, SetKind, Step, Test, Value, Verdict},
};

/// Rate limit for logged packets, for each pod and direction.
const LOGGED_AT_ONCE: u32 = 5;
const LOGGED_PER_MINUTE: u32 = 10;

/// How long names of policies may be within the names of chains.
const NAME_MAX: usize = 180;

/// The rules of a namespace's policies, and the sets of addresses that they refer to.
pub(super) fn part(
    facts: &Facts,
    (stack, api): (Stack, Option<Api>),
    namespace: &str,
    pods: &[&LocalPod],
) -> (Part, BTreeMap<Name, Members>) {
    let mut policies = Policies {
        facts,
        api,
        stack,
        namespace,
        part: Part::default(),
        groups: BTreeMap::new(),
    };
    for pod in pods {
        for direction in [PolicyType::Ingress, PolicyType::Egress] {
            let restricting = restricting(facts, namespace, &pod.labels, direction);
            let tiers = Tiers::of(facts, namespace, &pod.labels, direction);
            if let Some(address) = stack.of_pod(pod.address) {
                policies.restrict(pod, address, direction, &restricting, &tiers);
            }
        }
    }
    (policies.part, policies.groups)
}

/// One pod for each policy that selects any. Their [`part`] has the same chains and sets of policies as that of all `pods`.
pub(super) fn representatives<'a>(
    facts: &Facts,
    namespace: &str,
    pods: &[&'a LocalPod],
) -> Vec<&'a LocalPod> {
    // A pod's sets then depend on the combination of its policies.
    if !facts.cluster_policies().is_empty() {
        let mut seen = BTreeSet::new();
        return pods
            .iter()
            .copied()
            .filter(|&pod| seen.insert(&pod.labels))
            .collect();
    }
    let network = facts
        .list::<NetworkPolicy>(Some(namespace))
        .map(|(_, policy)| &policy.spec.pod_selector);
    let egress = facts
        .list::<EgressPolicy>(Some(namespace))
        .map(|(_, policy)| &policy.spec.pod_selector);
    let indexes: BTreeSet<usize> = network
        .chain(egress)
        .filter_map(|selector| pods.iter().position(|pod| selector.matches(&pod.labels)))
        .collect();
    indexes.into_iter().map(|index| pods[index]).collect()
}

/// The address of the API's Service, and the agent that it leads to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Api {
    published: IpAddr,
    agent: (IpAddr, u16),
}

impl Api {
    pub(super) fn of(planner: &super::Planner, stack: Stack) -> Option<Self> {
        let node = planner
            .facts
            .get::<skep_api::Node>(&skep_api::ObjectKey::cluster(&planner.node))?;
        let published = planner.settings.services.nth(1)?;
        Some(Self {
            published: stack.of_pod(published.into())?,
            agent: (stack.gateway_of(node)?, planner.api_port),
        })
    }
}

struct Policies<'a> {
    facts: &'a Facts,
    api: Option<Api>,
    stack: Stack,
    namespace: &'a str,
    part: Part,
    groups: BTreeMap<Name, Members>,
}

impl Policies<'_> {
    /// Sends the connections of a pod through its policies, if it has any.
    fn restrict(
        &mut self,
        pod: &LocalPod,
        address: IpAddr,
        direction: PolicyType,
        policies: &[Policy<'_>],
        tiers: &Tiers<'_>,
    ) {
        let jump = |chain| rule([verdict(Verdict::Jump(chain))]);
        let mut rules: Vec<Rule> = policies
            .iter()
            .map(|policy| jump(self.chain(*policy, direction)))
            .collect();
        if !rules.is_empty() {
            rules.extend(refusal(pod, direction));
        }
        let rules = self.with_tiers(pod, direction, tiers, rules);
        if rules.is_empty() {
            return;
        }
        let name: Name = format!("{}-{}", word(direction), pod.interface).into();
        self.part.chain(name.clone(), rules);
        let map = match direction {
            PolicyType::Ingress => INGRESS,
            PolicyType::Egress => EGRESS,
        };
        self.part
            .verdict(map, vec![Value::Address(address)], Verdict::Goto(name));
    }

    /// The chain with the allow rules of a policy.
    fn chain(&mut self, policy: Policy<'_>, direction: PolicyType) -> Name {
        let name = chain_name(policy, direction);
        if !self.part.chains.contains_key(&name) {
            let allows = policy.allows(direction);
            let rules = allows
                .iter()
                .flat_map(|allow| self.matching(&name, allow, direction, &Verdict::Accept));
            let rules = rules.collect();
            self.part.chain(name.clone(), rules);
        }
        name
    }

    /// Empty if the rule cannot match this family.
    fn matching(&mut self, chain: &Name, allow: &Allow, direction: PolicyType, then: &Verdict) -> Vec<Rule> {
        let peer = peer_field(direction);
        let [index, from, port] = allow.at;
        let mut steps = Vec::new();
        let api = self.api.filter(|api| {
            direction == PolicyType::Egress && allow.names_api(self.facts, Some(api.published))
        });
        let mut rules = Vec::from_iter(api.map(
            |Api {
                 agent: (address, port),
                 ..
             }| {
                rule([
                    Step::Test(Field::Protocol, Test::Is(Value::Protocol(6))),
                    Step::Test(Field::Port, Test::Is(Value::Port(port))),
                    Step::Test(Field::Destination, Test::Is(Value::Address(address))),
                    verdict(then.clone()),
                ])
            },
        ));
        match &allow.ports {
            Ports::Any => {}
            Ports::Of(protocol) | Ports::Range(protocol, ..) | Ports::Named(protocol, _) => {
                steps.push(Step::Test(Field::Protocol, Test::Is(Value::Protocol(*protocol))));
            }
        }
        match &allow.ports {
            Ports::Range(_, first, last) if first == last => {
                steps.push(Step::Test(Field::Port, Test::Is(Value::Port(*first))));
            }
            Ports::Range(_, first, last) => {
                let range = Test::Between(Value::Port(*first), Value::Port(*last));
                steps.push(Step::Test(Field::Port, range));
            }
            Ports::Named(protocol, name) => {
                let members = Members::Ports(self.named(allow, direction), *protocol, name.clone());
                let of = match direction {
                    PolicyType::Ingress => "own".to_owned(),
                    PolicyType::Egress => from.to_string(),
                };
                steps.push(self.group(
                    format!("{chain}/{index}-{of}-{port}"),
                    members,
                    Field::Destination,
                ));
            }
            Ports::Any | Ports::Of(_) => {}
        }
        let group = format!("{chain}/{index}-{from}");
        match &allow.peer {
            Peer::Anyone => {}
            // Named ports are those of the selected pods already.
            Peer::Pods(_) if direction == PolicyType::Egress && matches!(allow.ports, Ports::Named(..)) => {}
            Peer::Pods(selection) => steps.push(self.group(group, Members::Pods(selection.clone()), peer)),
            Peer::Addresses(block, except) => {
                if !self.stack.has(block.address) {
                    return rules;
                }
                let is_everyone = block.prefix == 0 && except.is_empty();
                if direction == PolicyType::Ingress && !is_everyone {
                    let members = Members::Nodes(*block, except.clone());
                    let of_nodes = steps.iter().cloned().chain([self.group(group, members, peer)]);
                    rules.push(Rule(of_nodes.chain([verdict(then.clone())]).collect()));
                }
                steps.extend(addresses(peer, *block, except));
            }
            Peer::Hosts { namespace, names } => {
                let namespace = namespace.clone();
                let names = names.clone();
                steps.push(self.group(group, Members::Hosts { namespace, names }, peer));
            }
        }
        steps.push(verdict(then.clone()));
        rules.push(Rule(steps));
        rules
    }

    /// The server's pods, whose named ports are matched.
    fn named(&self, allow: &Allow, direction: PolicyType) -> Selection {
        match (&allow.peer, direction) {
            (_, PolicyType::Ingress) => Selection::namespace(self.namespace),
            (Peer::Pods(selection), _) => selection.clone(),
            _ => Selection::everything(),
        }
    }

    fn group(&mut self, name: String, members: Members, end: Field) -> Step {
        let name: Name = name.into();
        let key = members.key(end);
        let data = None;
        let timeout = None;
        let kind = SetKind {
            key: key.clone(),
            data,
            timeout,
        };
        self.part.sets.insert(name.clone(), kind);
        self.groups.insert(name.clone(), members);
        Step::In { key, set: name }
    }
}

/// Counts, logs and drops a connection.
fn refusal(pod: &LocalPod, direction: PolicyType) -> [Rule; 3] {
    let log = Step::Log(format!("{} {}", word(direction), pod.interface));
    let limit = Step::Limit {
        per_minute: LOGGED_PER_MINUTE,
        burst: LOGGED_AT_ONCE,
    };
    [
        rule([Step::State(&[ConnectionState::Invalid]), verdict(Verdict::Drop)]),
        rule([Step::Count, limit, log]),
        rule([verdict(Verdict::Drop)]),
    ]
}

fn peer_field(direction: PolicyType) -> Field {
    match direction {
        PolicyType::Ingress => Field::Source,
        PolicyType::Egress => Field::Destination,
    }
}

fn addresses(end: Field, block: Cidr, except: &[Cidr]) -> impl Iterator<Item = Step> {
    let outside = except
        .iter()
        .map(move |except| Step::Test(end, Test::Outside(*except)));
    let within = Step::Test(end, Test::Within(block));
    std::iter::once(within).chain(outside)
}

fn chain_name(policy: Policy<'_>, direction: PolicyType) -> Name {
    let kind = match policy {
        Policy::Network(_) => word(direction),
        Policy::Egress(_) => "names",
    };
    bounded_name(kind, &policy.name().key.to_string())
}

fn bounded_name(kind: &str, key: &str) -> Name {
    if key.len() <= NAME_MAX {
        return format!("{kind}/{key}").into();
    }
    // Names of objects are ASCII.
    Arc::from(format!(
        "{kind}/{}-{:016x}",
        &key[..NAME_MAX],
        hash(key.as_bytes())
    ))
}

fn word(direction: PolicyType) -> &'static str {
    match direction {
        PolicyType::Ingress => "in",
        PolicyType::Egress => "out",
    }
}
