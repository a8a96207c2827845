//! Parts of the ruleset, and the difference between two versions of a part.

use std::{collections::BTreeMap, net::IpAddr};

use crate::rules::{Change, Data, Element, Hook, Key, Name, Rule, SetKind, Verdict};

/// The rules of one source: a service, the node's pods, or the policies of a namespace.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Part {
    pub(super) sets: BTreeMap<Name, SetKind>,
    pub(super) chains: BTreeMap<Name, (Option<Hook>, Vec<Rule>)>,
    elements: BTreeMap<&'static str, BTreeMap<Key, Option<Data>>>,
    /// Chains and elements shared with other parts, with reference counts.
    pub(super) shared: BTreeMap<Shared, usize>,
}

/// A shared chain or element.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Shared {
    /// A chain that picks one of this many endpoints by address, protocol and port.
    Pick(u32),
    /// The same for node ports: by protocol and port.
    PickForNode(u32),
    /// An endpoint outside the pod CIDR, such as a node.
    OuterEndpoint(IpAddr),
}

impl Part {
    /// Adds an element to a permanent set, unless its key is taken.
    pub(super) fn element(&mut self, set: &'static str, key: Key, data: Option<Data>) {
        self.elements.entry(set).or_default().entry(key).or_insert(data);
    }

    /// Adds an element to a permanent verdict map.
    pub(super) fn verdict(&mut self, map: &'static str, key: Key, verdict: Verdict) {
        self.element(map, key, Some(Data::Verdict(verdict)));
    }

    /// Adds a reference to a shared chain or element.
    pub(super) fn share(&mut self, shared: Shared) {
        *self.shared.entry(shared).or_default() += 1;
    }

    /// Applies the difference between two versions of some of the part's sets, chains and elements.
    pub(super) fn patch(&mut self, old: &Self, mut new: Self) {
        patch_map(&mut self.sets, &old.sets, new.sets);
        patch_map(&mut self.chains, &old.chains, new.chains);
        for (&set, before) in &old.elements {
            let after = new.elements.remove(set).unwrap_or_default();
            patch_map(self.elements.entry(set).or_default(), before, after);
        }
        for (set, elements) in new.elements {
            self.elements.entry(set).or_default().extend(elements);
        }
        self.elements.retain(|_, elements| !elements.is_empty());
    }

    pub(super) fn has_element(&self, set: &str, key: &Key) -> bool {
        self.elements
            .get(set)
            .is_some_and(|elements| elements.contains_key(key))
    }

    pub(super) fn chain(&mut self, name: Name, rules: Vec<Rule>) {
        self.chains.insert(name, (None, rules));
    }
}

/// Collects changes, and orders them so that no reference dangles.
#[derive(Default)]
pub(super) struct Batch {
    new: Vec<Change>,
    rules: Vec<Change>,
    removed: BTreeMap<Name, Vec<Element>>,
    added: BTreeMap<Name, Vec<Element>>,
    old: Vec<Change>,
    old_sets: Vec<Change>,
}

impl Batch {
    /// Adds the difference between two versions of a part.
    pub(super) fn change(&mut self, old: &Part, new: &Part) {
        self.change_sets(old, new);
        self.change_chains(old, new);
        let nothing = BTreeMap::new();
        for set in old.elements.keys().filter(|set| !new.elements.contains_key(*set)) {
            self.change_elements(set, &old.elements[set], &nothing);
        }
        for (set, elements) in &new.elements {
            self.change_elements(set, old.elements.get(set).unwrap_or(&nothing), elements);
        }
    }

    /// Adds the difference to a part's new version, and keeps that.
    pub(super) fn replace(&mut self, planned: &mut Part, new: Part) {
        self.change(planned, &new);
        *planned = new;
    }

    fn change_sets(&mut self, old: &Part, new: &Part) {
        let added = new.sets.iter().filter(|(name, _)| !old.sets.contains_key(*name));
        self.new
            .extend(added.map(|(name, kind)| Change::AddSet(name.clone(), kind.clone())));
        let removed = old.sets.keys().filter(|name| !new.sets.contains_key(*name));
        self.old_sets.extend(removed.cloned().map(Change::RemoveSet));
    }

    fn change_chains(&mut self, old: &Part, new: &Part) {
        for (name, (hook, rules)) in &new.chains {
            let before = old.chains.get(name);
            if before.is_none() {
                self.new.push(Change::AddChain(name.clone(), *hook));
            }
            if before.is_none_or(|(_, before)| before != rules) {
                self.rules.push(Change::SetRules(name.clone(), rules.clone()));
            }
        }
        for name in old.chains.keys().filter(|name| !new.chains.contains_key(*name)) {
            // Chains that are removed together may refer to each other.
            self.rules.push(Change::SetRules(name.clone(), Vec::new()));
            self.old.push(Change::RemoveChain(name.clone()));
        }
    }

    fn change_elements(
        &mut self,
        set: &str,
        old: &BTreeMap<Key, Option<Data>>,
        new: &BTreeMap<Key, Option<Data>>,
    ) {
        for key in old
            .iter()
            .filter(|(key, data)| new.get(*key) != Some(data))
            .map(|(key, _)| key)
        {
            self.remove(set, key.clone());
        }
        for (key, data) in new.iter().filter(|(key, data)| old.get(*key) != Some(data)) {
            self.add(set, key.clone(), data.clone());
        }
    }

    pub(super) fn add(&mut self, set: &str, key: Key, data: Option<Data>) {
        push(&mut self.added, set, Element { key, data });
    }

    pub(super) fn remove(&mut self, set: &str, key: Key) {
        push(&mut self.removed, set, Element { key, data: None });
    }

    pub(super) fn finish(self) -> Vec<Change> {
        let removed = self
            .removed
            .into_iter()
            .map(|(set, all)| Change::RemoveElements(set, all));
        let added = self
            .added
            .into_iter()
            .map(|(set, all)| Change::AddElements(set, all));
        let new = self.new.into_iter().chain(removed).chain(self.rules).chain(added);
        new.chain(self.old).chain(self.old_sets).collect()
    }
}

fn push(all: &mut BTreeMap<Name, Vec<Element>>, set: &str, element: Element) {
    match all.get_mut(set) {
        Some(elements) => elements.push(element),
        None => drop(all.insert(set.into(), vec![element])),
    }
}

fn patch_map<K: Ord, V: PartialEq>(all: &mut BTreeMap<K, V>, old: &BTreeMap<K, V>, new: BTreeMap<K, V>) {
    for key in old.keys().filter(|key| !new.contains_key(*key)) {
        all.remove(key);
    }
    all.extend(new.into_iter().filter(|(key, value)| old.get(key) != Some(value)));
}
