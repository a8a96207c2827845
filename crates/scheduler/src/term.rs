//! Terms of affinity and spread constraints: which pods they select, and the number of those in each topology domain.

use std::collections::{BTreeMap, HashMap};

use skep_api::{LabelSelector, StringMap};

use crate::{
    bits::Bits,
    counts::Counts,
    label_set::LabelSet,
    node::NodeRow,
    node_set::NodeSets,
    slab::Slab,
    topology::{NOWHERE, Topologies},
};

/// The labels of each namespace.
pub(crate) type Namespaces = BTreeMap<String, StringMap>;

/// Selects pods by namespace and labels.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Part {
    /// Namespaces by name, sorted.
    pub(crate) namespaces: Vec<String>,
    /// Namespaces by label.
    pub(crate) namespace_selector: Option<LabelSelector>,
    pub(crate) selector: LabelSelector,
}

/// A selection of pods and a topology key. Equal terms of all pods share one row.
#[derive(Clone, Debug)]
pub(crate) struct Term {
    pub(crate) topology: usize,
    /// All parts must match; without parts, no pod is selected.
    pub(crate) parts: Vec<Part>,
    pub(crate) spread: Option<Spread>,
    /// Number of selected pods by domain.
    pub(crate) selected: Counts,
    /// Number of pods by domain that have an anti-affinity with this term.
    pub(crate) repelled: Counts,
    /// Sum by domain of the weights of pods that prefer to be near the selected ones.
    pub(crate) drawn: Counts,
    /// Number of pods with such a preference.
    pub(crate) drawn_pods: i64,
    identity: String,
    holders: u32,
}

/// The nodes that count for a spread constraint, besides having the label.
#[derive(Clone, Debug)]
pub(crate) struct Eligible {
    /// Labels that they must have.
    pub(crate) keys: Vec<String>,
    /// The node set whose node affinity they must match.
    pub(crate) selected: Option<usize>,
    /// The node set whose tolerations they must match.
    pub(crate) tolerated: Option<usize>,
}

/// Additional data of spread constraints: eligible nodes and the distribution of pods.
#[derive(Clone, Debug)]
pub(crate) struct Spread {
    pub(crate) rule: Eligible,
    /// The eligible nodes; empty if all are.
    eligible: Bits,
    /// Number of eligible nodes by domain.
    nodes_in: Counts,
    /// Number of domains by their number of selected pods.
    levels: BTreeMap<i64, u32>,
    domains: u32,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Terms {
    pub(crate) rows: Slab<Term>,
    /// For lookups only: iteration order would not be deterministic.
    by_identity: HashMap<String, usize>,
    /// Terms by a label that every selected pod has; others under `None`.
    by_anchor: BTreeMap<Option<(String, String)>, Vec<usize>>,
    /// Incremented when a term is added or removed, and with its first and last holder.
    pub(crate) epoch: u64,
}

impl Part {
    pub(crate) fn selects(&self, label_set: &LabelSet, namespaces: &Namespaces) -> bool {
        self.reaches(&label_set.namespace, namespaces) && self.selector.matches(&label_set.labels)
    }

    fn words(&self, own: &str, known: &Namespaces) -> String {
        let mut words = self.selector.to_string();
        if words.is_empty() {
            "any pod".clone_into(&mut words);
        }
        let missing = |name: &str| name != own && !known.is_empty() && !known.contains_key(name);
        let names = self.namespaces.iter().map(|name| {
            let note = if missing(name) {
                " (which does not exist)"
            } else {
                ""
            };
            format!("namespace {name}{note}")
        });
        let selected = self.namespace_selector.as_ref().map(|selector| {
            let selector = selector.to_string();
            let none = !known.values().any(|labels| self.selects_namespace(labels));
            match (selector.as_str(), none) {
                ("", _) => "all namespaces".to_owned(),
                (labels, false) => format!("namespaces with {labels}"),
                (labels, true) => format!("namespaces with {labels} (there are none)"),
            }
        });
        let alone = self.namespace_selector.is_none() && self.namespaces == [own];
        let wheres: Vec<String> = names.chain(selected).collect();
        if !alone {
            words += &format!(" in {}", wheres.join(" or "));
        }
        words
    }

    fn selects_namespace(&self, labels: &StringMap) -> bool {
        let selector = self.namespace_selector.as_ref();
        selector.is_some_and(|selector| selector.matches(labels))
    }

    fn reaches(&self, namespace: &str, namespaces: &Namespaces) -> bool {
        let no_labels = StringMap::new();
        self.namespaces
            .binary_search_by(|name| name.as_str().cmp(namespace))
            .is_ok()
            || self.selects_namespace(namespaces.get(namespace).unwrap_or(&no_labels))
    }
}

impl Term {
    /// Serializes the term; equal terms give equal texts.
    pub(crate) fn identity(&self) -> &str {
        &self.identity
    }

    /// True if the term selects pods with this label set. Terminating pods do not count for spread constraints.
    pub(crate) fn selects(&self, label_set: &LabelSet, namespaces: &Namespaces) -> bool {
        let counts = self.spread.is_none() || !label_set.deleting;
        counts && !self.parts.is_empty() && self.parts.iter().all(|part| part.selects(label_set, namespaces))
    }

    /// Adds selected pods of a node; subtracts if the number is negative.
    pub(crate) fn count(&mut self, topologies: &Topologies, node: usize, pods: i64) {
        let domain = topologies.domain(self.topology, node);
        if domain == NOWHERE || !self.spread.as_ref().is_none_or(|spread| spread.counts(node)) {
            return;
        }
        let now = self.selected.add(domain, pods);
        if let Some(spread) = &mut self.spread {
            spread.moved(now - pods, now);
        }
    }

    /// Evaluates again whether a node is eligible.
    pub(crate) fn judge(&mut self, index: usize, node: &NodeRow, node_sets: &NodeSets) {
        if let Some(spread) = &mut self.spread
            && !spread.rule.is_open()
        {
            let counts = spread.rule.holds(node, node_sets);
            spread.eligible.set(index, counts);
        }
    }

    /// Adds an eligible node, before its pods.
    pub(crate) fn node_enters(&mut self, domain: u32, node: usize) {
        let level = self.selected.get(domain);
        let Some(spread) = &mut self.spread else { return };
        if domain != NOWHERE && spread.counts(node) && spread.nodes_in.add(domain, 1) == 1 {
            spread.domains += 1;
            *spread.levels.entry(level).or_default() += 1;
        }
    }

    /// Removes a node, after its pods.
    pub(crate) fn node_leaves(&mut self, domain: u32, node: usize) {
        let level = self.selected.get(domain);
        let Some(spread) = &mut self.spread else { return };
        if domain != NOWHERE && spread.counts(node) && spread.nodes_in.add(domain, -1) == 0 {
            spread.domains -= 1;
            spread.lower(level);
        }
    }

    /// For spread constraints: the number of domains.
    pub(crate) fn domains(&self) -> u32 {
        self.spread.as_ref().map_or(0, |spread| spread.domains)
    }

    /// The smallest number of selected pods in a domain; 0 if there are fewer than `min_domains` domains.
    pub(crate) fn fewest(&self, min_domains: u32) -> i64 {
        let Some(spread) = &self.spread else { return 0 };
        match spread.levels.first_key_value() {
            Some((fewest, _)) if spread.domains >= min_domains => *fewest,
            _ => 0,
        }
    }

    /// Formats the term: selectors, namespaces if they are not only `own`, and topology key.
    pub(crate) fn words(&self, topologies: &Topologies, own: &str, known: &Namespaces) -> String {
        let mut parts: Vec<String> = self.parts.iter().map(|part| part.words(own, known)).collect();
        parts.dedup();
        format!("{} by {}", parts.join(" and "), topologies.get(self.topology).key)
    }
}

impl Eligible {
    pub(crate) fn node_set(&self) -> Option<usize> {
        self.selected.or(self.tolerated)
    }

    fn is_open(&self) -> bool {
        self.keys.is_empty() && self.node_set().is_none()
    }

    fn holds(&self, node: &NodeRow, node_sets: &NodeSets) -> bool {
        let demands = |node_set: usize| &node_sets.rows[node_set].demands;
        self.keys.iter().all(|key| node.labels.contains_key(key))
            && self
                .selected
                .is_none_or(|node_set| demands(node_set).selects(node))
            && self
                .tolerated
                .is_none_or(|node_set| demands(node_set).tolerates_all(node))
    }
}

impl Spread {
    fn counts(&self, node: usize) -> bool {
        self.rule.is_open() || self.eligible.get(node)
    }

    fn moved(&mut self, before: i64, now: i64) {
        self.lower(before);
        *self.levels.entry(now).or_default() += 1;
    }

    fn lower(&mut self, level: i64) {
        if let Some(domains) = self.levels.get_mut(&level) {
            *domains -= 1;
            if *domains == 0 {
                self.levels.remove(&level);
            }
        }
    }
}

impl Terms {
    pub(crate) fn find(&mut self, identity: &str) -> Option<usize> {
        let index = *self.by_identity.get(identity)?;
        self.rows[index].holders += 1;
        Some(index)
    }

    pub(crate) fn insert(
        &mut self,
        identity: String,
        topology: usize,
        parts: Vec<Part>,
        eligible: Option<Eligible>,
    ) -> usize {
        let anchor = parts
            .first()
            .and_then(|part| crate::label_set::anchor(&part.selector));
        let spread = eligible.map(|rule| Spread {
            rule,
            eligible: Bits::default(),
            nodes_in: Counts::default(),
            levels: BTreeMap::new(),
            domains: 0,
        });
        let index = self.rows.insert(Term {
            topology,
            parts,
            spread,
            selected: Counts::default(),
            repelled: Counts::default(),
            drawn: Counts::default(),
            drawn_pods: 0,
            identity: identity.clone(),
            holders: 1,
        });
        self.by_identity.insert(identity, index);
        self.by_anchor.entry(anchor).or_default().push(index);
        self.epoch += 1;
        index
    }

    /// Counts a pod whose anti-affinity has this term.
    pub(crate) fn repel(&mut self, index: usize, topologies: &Topologies, node: usize, sign: i64) {
        let term = &mut self.rows[index];
        let domain = topologies.domain(term.topology, node);
        if domain != NOWHERE {
            let before = term.repelled.total();
            term.repelled.add(domain, sign);
            self.epoch += u64::from((before == 0) != (term.repelled.total() == 0));
        }
    }

    /// Counts a pod that prefers to be near the selected ones, or away from them if the weight is negative.
    pub(crate) fn draw(
        &mut self,
        index: usize,
        topologies: &Topologies,
        node: usize,
        weight: i64,
        sign: i64,
    ) {
        let term = &mut self.rows[index];
        let domain = topologies.domain(term.topology, node);
        if domain != NOWHERE {
            let before = term.drawn_pods;
            term.drawn_pods += sign;
            term.drawn.add(domain, weight * sign);
            self.epoch += u64::from((before == 0) != (term.drawn_pods == 0));
        }
    }

    /// Releases a reference; returns the term if it was the last one.
    pub(crate) fn release(&mut self, index: usize) -> Option<Term> {
        self.rows[index].holders -= 1;
        if self.rows[index].holders > 0 {
            return None;
        }
        let gone = self.rows.remove(index);
        let anchor = gone
            .parts
            .first()
            .and_then(|part| crate::label_set::anchor(&part.selector));
        if let Some(terms) = self.by_anchor.get_mut(&anchor) {
            terms.retain(|term| *term != index);
            if terms.is_empty() {
                self.by_anchor.remove(&anchor);
            }
        }
        self.by_identity.remove(&gone.identity);
        self.epoch += 1;
        Some(gone)
    }

    /// The terms that select pods with this label set, ascending.
    pub(crate) fn selecting(&self, label_set: &LabelSet, namespaces: &Namespaces) -> Vec<usize> {
        let labels = label_set
            .labels
            .iter()
            .map(|(key, value)| Some((key.clone(), value.clone())));
        let lists = labels
            .chain([None])
            .filter_map(|anchor| self.by_anchor.get(&anchor));
        let mut terms: Vec<usize> = lists
            .flatten()
            .copied()
            .filter(|term| self.rows[*term].selects(label_set, namespaces))
            .collect();
        terms.sort_unstable();
        terms
    }
}
