//! Topology domains (`domain` in names): the values of a node label, as small numbers.

use std::collections::{BTreeMap, HashMap};

use skep_api::StringMap;

use crate::slab::Slab;

/// The domain of a node without the label.
pub(crate) const NOWHERE: u32 = u32::MAX;

/// The topology keys in use.
#[derive(Clone, Debug, Default)]
pub(crate) struct Topologies {
    rows: Slab<Topology>,
    by_key: BTreeMap<String, usize>,
}

/// The domains of a topology key.
#[derive(Clone, Debug)]
pub(crate) struct Topology {
    pub(crate) key: String,
    terms: u32,
    /// For lookups only: iteration order would not be deterministic.
    domains: HashMap<String, u32>,
    /// The label value of each domain.
    values: Vec<String>,
    vacant: Vec<u32>,
    /// Number of nodes in each domain.
    nodes_in: Vec<u32>,
    /// The domain of each node.
    domain_of: Vec<u32>,
    /// Number of domains with more than one node.
    shared: usize,
}

impl Topologies {
    /// Interns a topology key; the labels of `nodes` are read if it is new.
    pub(crate) fn hold<'a>(
        &mut self,
        key: &str,
        nodes: impl Iterator<Item = (usize, &'a StringMap)>,
    ) -> usize {
        if let Some(index) = self.by_key.get(key) {
            self.rows[*index].terms += 1;
            return *index;
        }
        let mut topology = Topology {
            key: key.to_owned(),
            terms: 1,
            domains: HashMap::new(),
            values: Vec::new(),
            vacant: Vec::new(),
            nodes_in: Vec::new(),
            domain_of: Vec::new(),
            shared: 0,
        };
        for (node, labels) in nodes {
            topology.set(node, labels.get(key));
        }
        let index = self.rows.insert(topology);
        self.by_key.insert(key.to_owned(), index);
        index
    }

    pub(crate) fn release(&mut self, index: usize) {
        self.rows[index].terms -= 1;
        if self.rows[index].terms == 0 {
            let gone = self.rows.remove(index);
            self.by_key.remove(&gone.key);
        }
    }

    /// Updates a node's labels; `None` if it was removed.
    pub(crate) fn node(&mut self, node: usize, labels: Option<&StringMap>) {
        for (_, topology) in self.rows.iter_mut() {
            let value = labels.and_then(|labels| labels.get(&topology.key));
            topology.set(node, value);
        }
    }

    pub(crate) fn get(&self, index: usize) -> &Topology {
        &self.rows[index]
    }

    pub(crate) fn domain(&self, index: usize, node: usize) -> u32 {
        self.rows[index].domain(node)
    }
}

impl Topology {
    pub(crate) fn domain(&self, node: usize) -> u32 {
        self.domain_of.get(node).copied().unwrap_or(NOWHERE)
    }

    /// True if every domain has a single node, as with host names.
    pub(crate) fn is_narrow(&self) -> bool {
        self.shared == 0
    }

    fn set(&mut self, node: usize, value: Option<&String>) {
        if self.domain_of.len() <= node {
            self.domain_of.resize(node + 1, NOWHERE);
        }
        let before = self.domain_of[node];
        let now = value.map_or(NOWHERE, |value| self.enter(value));
        self.domain_of[node] = now;
        if before != NOWHERE {
            self.leave(before);
        }
    }

    fn enter(&mut self, value: &String) -> u32 {
        let domain = match self.domains.get(value) {
            Some(domain) => *domain,
            None => {
                let domain = self.vacant.pop().unwrap_or_else(|| {
                    self.nodes_in.push(0);
                    self.values.push(String::new());
                    u32::try_from(self.nodes_in.len() - 1).expect("places are fewer than 2^32")
                });
                self.domains.insert(value.clone(), domain);
                self.values[domain as usize].clone_from(value);
                domain
            }
        };
        let nodes = &mut self.nodes_in[domain as usize];
        *nodes += 1;
        self.shared += usize::from(*nodes == 2);
        domain
    }

    fn leave(&mut self, domain: u32) {
        let nodes = &mut self.nodes_in[domain as usize];
        *nodes -= 1;
        self.shared -= usize::from(*nodes == 1);
        if *nodes == 0 {
            self.domains.remove(&self.values[domain as usize]);
            self.vacant.push(domain);
        }
    }
}
