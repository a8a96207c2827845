//! A model of the kernel's packet filter: as strict about changes as the real one, and it decides about packets.

use std::{collections::BTreeMap, net::IpAddr};

use skep_net_plan::rules::{
    ChainType, Change, Data, DataKind, Element, Field, Hook, HookPoint, Key, Name, Rule, SetKind, Step,
    Target, Test, Value, Verdict,
};

/// The chains, sets and maps of a table.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Kernel {
    chains: BTreeMap<Name, (Option<Hook>, Vec<Rule>)>,
    sets: BTreeMap<Name, (SetKind, BTreeMap<Key, Option<Data>>)>,
}

/// The first packet of a connection.
#[derive(Clone, Debug)]
pub(crate) struct Packet {
    /// Empty for packets of the node itself.
    pub(crate) interface: String,
    pub(crate) from: IpAddr,
    pub(crate) to: IpAddr,
    pub(crate) protocol: u8,
    pub(crate) port: u16,
}

/// The outcome for a packet.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Outcome {
    Reaches(IpAddr, u16),
    /// The same, from the node's address.
    ReachesMasqueraded(IpAddr, u16),
    Refused,
    Dropped,
}

/// Why a chain has ended early.
enum End {
    Accept,
    Drop,
    Refuse,
}

impl Kernel {
    pub(crate) fn of(changes: &[Change]) -> Self {
        let mut kernel = Self::default();
        kernel.apply(changes);
        kernel
    }

    pub(crate) fn apply(&mut self, changes: &[Change]) {
        for change in changes {
            self.make(change);
        }
    }

    fn make(&mut self, change: &Change) {
        match change {
            Change::AddChain(name, hook) => {
                let old = self.chains.insert(name.clone(), (*hook, Vec::new()));
                assert!(old.is_none(), "there is a chain {name} already");
            }
            Change::SetRules(name, rules) => {
                rules
                    .iter()
                    .flat_map(|rule| &rule.0)
                    .for_each(|step| self.check(step));
                self.chains.get_mut(name).expect("a chain").1.clone_from(rules);
            }
            Change::RemoveChain(name) => {
                assert!(!self.refers_to_chain(name), "chain {name} is in use");
                self.chains.remove(name).expect("a chain");
            }
            Change::AddSet(name, kind) => {
                let old = self.sets.insert(name.clone(), (kind.clone(), BTreeMap::new()));
                assert!(old.is_none(), "there is a set {name} already");
            }
            Change::AddElements(name, elements) => {
                elements.iter().for_each(|element| self.add(name, element));
            }
            Change::RemoveElements(name, elements) => {
                let set = &mut self.sets.get_mut(name).expect("a set").1;
                for element in elements {
                    assert!(set.remove(&element.key).is_some(), "{name} has no {element}");
                }
            }
            Change::RemoveSet(name) => {
                let mut steps = self
                    .chains
                    .values()
                    .flat_map(|(_, rules)| rules)
                    .flat_map(|rule| &rule.0);
                assert!(
                    !steps.any(|step| set_of(step) == Some(name)),
                    "set {name} is in use"
                );
                self.sets.remove(name).expect("a set");
            }
        }
    }

    fn add(&mut self, name: &Name, element: &Element) {
        if let Some(Data::Verdict(Verdict::Goto(chain) | Verdict::Jump(chain))) = &element.data {
            assert!(
                self.chains.contains_key(chain),
                "{name} leads to {chain}, which is not there"
            );
        }
        let (kind, set) = self.sets.get_mut(name).expect("a set");
        let fits = matches!(
            (kind.data, &element.data),
            (None, None)
                | (Some(DataKind::Verdict), Some(Data::Verdict(_)))
                | (Some(DataKind::Target), Some(Data::Target(..)))
        );
        assert!(
            fits && kind.key.len() == element.key.len(),
            "{element} does not fit into {name}"
        );
        let old = set.insert(element.key.clone(), element.data.clone());
        assert!(old.is_none(), "{name} has {element} already");
    }

    fn check(&self, step: &Step) {
        if let Some(set) = set_of(step) {
            assert!(self.sets.contains_key(set), "there is no set {set}");
        }
        if let Step::Verdict(Verdict::Goto(chain) | Verdict::Jump(chain)) = step {
            assert!(self.chains.contains_key(chain), "there is no chain {chain}");
        }
    }

    fn refers_to_chain(&self, name: &Name) -> bool {
        let leads =
            |verdict: &Verdict| matches!(verdict, Verdict::Goto(to) | Verdict::Jump(to) if to == name);
        let mut data = self.sets.values().flat_map(|(_, set)| set.values());
        let mut steps = self
            .chains
            .values()
            .flat_map(|(_, rules)| rules)
            .flat_map(|rule| &rule.0);
        data.any(|data| matches!(data, Some(Data::Verdict(verdict)) if leads(verdict)))
            || steps.any(|step| matches!(step, Step::Verdict(verdict) if leads(verdict)))
    }

    /// Sends a packet through a node that has these addresses.
    pub(crate) fn send(&mut self, packet: Packet, node: &[IpAddr]) -> Outcome {
        let is_from_node = packet.interface.is_empty();
        let mut traversal = Traversal {
            kernel: self,
            packet,
            node,
            is_redirected: false,
            is_masqueraded: false,
        };
        let entry = if is_from_node {
            HookPoint::Output
        } else {
            HookPoint::Prerouting
        };
        let arrives = node.contains(&traversal.packet.to);
        if let Some(outcome) = traversal.enter(entry) {
            return outcome;
        }
        let is_for_node = arrives && !traversal.is_redirected || node.contains(&traversal.packet.to);
        let next = match (is_from_node, is_for_node) {
            (true, _) => None,
            (false, true) => traversal.enter(HookPoint::Input),
            (false, false) => traversal.enter(HookPoint::Forward),
        };
        if let Some(outcome) = next.or_else(|| traversal.enter(HookPoint::Postrouting)) {
            return outcome;
        }
        let to = traversal.packet.to;
        let port = traversal.packet.port;
        if traversal.is_masqueraded {
            Outcome::ReachesMasqueraded(to, port)
        } else {
            Outcome::Reaches(to, port)
        }
    }
}

fn set_of(step: &Step) -> Option<&Name> {
    match step {
        Step::In { set, .. } | Step::Remember(set) => Some(set),
        Step::Verdicts { map, .. } | Step::Redirect(Target::Mapped { map, .. }) => Some(map),
        _ => None,
    }
}

/// A packet on its way.
struct Traversal<'a> {
    kernel: &'a mut Kernel,
    packet: Packet,
    node: &'a [IpAddr],
    is_redirected: bool,
    is_masqueraded: bool,
}

impl Traversal<'_> {
    /// Runs the chains at a point, in the order of their priorities.
    fn enter(&mut self, at: HookPoint) -> Option<Outcome> {
        let chains = self.kernel.chains.iter();
        let mut chains: Vec<(i32, ChainType, Name)> = chains
            .filter_map(|(name, (hook, _))| hook.map(|hook| (hook, name)))
            .filter(|(hook, _)| hook.at == at)
            .map(|(hook, name)| (hook.priority, hook.r#type, name.clone()))
            .collect();
        chains.sort_by_key(|(priority, ..)| *priority);
        for (_, _, chain) in chains {
            match self.run(&chain) {
                Some(End::Drop) => return Some(Outcome::Dropped),
                Some(End::Refuse) => return Some(Outcome::Refused),
                Some(End::Accept) | None => {}
            }
        }
        None
    }

    fn run(&mut self, chain: &Name) -> Option<End> {
        let rules = self.kernel.chains[chain].1.clone();
        rules.iter().find_map(|rule| match self.follow(rule) {
            Next::Rule => None,
            Next::Chain(end) => Some(end),
        })?
    }

    fn follow(&mut self, rule: &Rule) -> Next {
        for step in &rule.0 {
            let goes_on = match step {
                Step::Test(field, test) => passes(&self.value(*field), test),
                Step::In { key, set } => self.find(key, set).is_some(),
                Step::Verdicts { key, map } => match self.find(key, map) {
                    Some(Some(Data::Verdict(verdict))) => return self.decide(&verdict),
                    _ => true,
                },
                Step::State(_) => false,
                Step::Redirected => self.is_redirected,
                Step::FromNode => self.node.contains(&self.packet.from),
                Step::ToNode => self.node.contains(&self.packet.to),
                Step::Limit { .. } | Step::Count | Step::Log(_) => true,
                Step::Remember(set) => {
                    let key = vec![Value::Address(self.packet.from)];
                    self.kernel.sets.get_mut(set).expect("a set").1.insert(key, None);
                    true
                }
                Step::Redirect(target) => match self.target(target) {
                    Some((address, port)) => {
                        (self.packet.to, self.packet.port) = (address, port);
                        self.is_redirected = true;
                        return Next::Chain(Some(End::Accept));
                    }
                    None => false,
                },
                Step::Syn => true,
                Step::Marked(_) | Step::Vxlan(_) => false,
                Step::SourceFromMark(_) | Step::RewritePort(_) => {
                    unreachable!("only the tables of pods have it")
                }
                Step::Masquerade | Step::Source(_) => {
                    self.is_masqueraded = true;
                    return Next::Chain(Some(End::Accept));
                }
                Step::Reset | Step::Unreachable => return Next::Chain(Some(End::Refuse)),
                Step::Verdict(verdict) => return self.decide(verdict),
            };
            if !goes_on {
                break;
            }
        }
        Next::Rule
    }

    fn decide(&mut self, verdict: &Verdict) -> Next {
        match verdict {
            Verdict::Accept => Next::Chain(Some(End::Accept)),
            Verdict::Drop => Next::Chain(Some(End::Drop)),
            Verdict::Goto(chain) => Next::Chain(self.run(chain)),
            Verdict::Jump(chain) => self.run(chain).map_or(Next::Rule, |end| Next::Chain(Some(end))),
        }
    }

    fn target(&self, target: &Target) -> Option<(IpAddr, u16)> {
        match target {
            Target::One(address, port) => Some((*address, *port)),
            Target::Address(address) => Some((*address, self.packet.port)),
            Target::Mapped { key, map } => match self.find(key, map)?? {
                Data::Target(address, port) => Some((address, port)),
                Data::Verdict(_) => None,
            },
        }
    }

    fn find(&self, key: &[Field], set: &Name) -> Option<Option<Data>> {
        let key: Key = key.iter().map(|field| self.value(*field)).collect();
        self.kernel.sets[set].1.get(&key).cloned()
    }

    fn value(&self, field: Field) -> Value {
        match field {
            Field::Source => Value::Address(self.packet.from),
            Field::Destination => Value::Address(self.packet.to),
            Field::Protocol => Value::Protocol(self.packet.protocol),
            Field::Port => Value::Port(self.packet.port),
            Field::InInterface => Value::Interface(self.packet.interface.as_str().into()),
            Field::OutInterface => unreachable!("routes are not modelled"),
            Field::Random(below) => Value::Number(rand::random_range(0..below)),
        }
    }
}

/// Where a packet goes on after a rule.
enum Next {
    Rule,
    /// Not in this chain; in those before it, where there is no end.
    Chain(Option<End>),
}

fn passes(value: &Value, test: &Test) -> bool {
    match (test, value) {
        (Test::Is(wanted), value) => wanted == value,
        (Test::Within(block), Value::Address(address)) => block.contains(*address),
        (Test::Outside(block), Value::Address(address)) => !block.contains(*address),
        (Test::Between(first, last), value) => (first..=last).contains(&value),
        (Test::Prefix(prefix), Value::Interface(name)) => name.starts_with(prefix),
        _ => panic!("{value:?} cannot be tested with {test:?}"),
    }
}
