//! A group: pods with equal templates, and their candidate nodes, ranked.
//!
//! Candidates are in heaps, one for each class of nodes that share all wide topology domains (such as a zone) that matter
//! to the template. The part of the score that depends on a wide domain is added for the class as a whole. The part that
//! depends only on the node, or on a domain of its own, is the key in the heap. So placing a pod updates one node and a few
//! classes.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BinaryHeap},
};

use crate::{
    explain::Explanation,
    pods::small,
    preempt::Preemption,
    rules::{Mark, Requirement, Rule, Rules},
    score,
    settings::Scoring,
    tables::Tables,
    template::Template,
    touched::Touched,
};

/// Pods with equal templates.
pub(crate) struct Group {
    pub(crate) template: usize,
    pub(crate) rules: Rules,
    /// The epoch of the terms when the group was set up.
    epoch: u64,
    /// Topologies that matter to the template and whose domains have several nodes.
    wide: Vec<usize>,
    classes: Vec<Class>,
    class_of: Vec<u32>,
    /// The position in the log up to which the heaps are current; `None` before the first scan.
    seen: Option<usize>,
    /// Cached explanations with their position in the log: for pods that wait, and for those that preempt others.
    pub(crate) explained: [Option<(usize, Explanation)>; 2],
    pub(crate) preemption: Preemption,
}

/// Nodes that share all wide domains.
#[derive(Default)]
struct Class {
    /// The domain in each wide topology.
    domains: Vec<u32>,
    heap: BinaryHeap<Candidate>,
    /// Nodes whose own domain currently exceeds the skew, by the minimum that every domain has to reach first.
    parked: BTreeMap<(usize, i64), Vec<Candidate>>,
}

/// A feasible node, as far as it alone is concerned.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Candidate {
    marks: i64,
    rank: Reverse<u32>,
    node: u32,
    /// The candidate is outdated if the node has changed since.
    version: u32,
}

impl Group {
    pub(crate) fn new(template: usize) -> Self {
        Self {
            template,
            rules: Rules::default(),
            epoch: 0,
            wide: Vec::new(),
            classes: Vec::new(),
            class_of: Vec::new(),
            seen: None,
            explained: [None, None],
            preemption: Preemption::default(),
        }
    }

    /// Updates the candidates: scans all nodes at first, then only the changed ones.
    pub(crate) fn refresh(&mut self, tables: &Tables, touched: &Touched) {
        let template = &tables.templates.rows[self.template];
        if self.seen.is_none() || self.epoch != tables.terms.epoch {
            let rules = Rules::of(tables, template);
            if rules != self.rules {
                self.seen = None;
                self.preemption = Preemption::default();
                self.rules = rules;
            }
            self.epoch = tables.terms.epoch;
        }
        match self.seen {
            Some(seen) if touched.log.len() - seen < tables.nodes.rows.len().max(1) => {
                for node in &touched.log[seen..] {
                    if tables.stands(template, *node) {
                        self.consider(tables, template, *node, touched.version(*node));
                    }
                }
            }
            _ => self.scan(tables, template, touched),
        }
        self.seen = Some(touched.log.len());
    }

    fn scan(&mut self, tables: &Tables, template: &Template, touched: &Touched) {
        self.wide = self.wide_topologies(tables);
        self.classes = vec![Class::default()];
        self.class_of = vec![0; tables.nodes.rows.bound()];
        if !self.wide.is_empty() {
            self.classify(tables);
        }
        if let Some(names) = &template.pinned {
            for node in names.iter().filter_map(|name| tables.nodes.find(name)) {
                if tables.stands(template, node) {
                    self.consider(tables, template, node, touched.version(node));
                }
            }
            return;
        }
        let mut found: Vec<Vec<Candidate>> = Vec::new();
        found.resize_with(self.classes.len(), Vec::new);
        let good = tables.node_sets.rows[template.node_set].good.as_ref();
        for node in good.into_iter().flat_map(crate::bits::Bits::iter) {
            if let Some(candidate) = self.candidate(tables, template, node, touched.version(node)) {
                found[self.class_of[node] as usize].push(candidate);
            }
        }
        for (class, candidates) in self.classes.iter_mut().zip(found) {
            class.heap = candidates.into();
        }
    }

    fn wide_topologies(&self, tables: &Tables) -> Vec<usize> {
        let hard = self.rules.hard.iter().map(|rule| rule.topology);
        let mut wide: Vec<usize> = hard
            .chain(self.rules.marks.iter().map(|mark| mark.topology))
            .collect();
        wide.sort_unstable();
        wide.dedup();
        wide.retain(|topology| !tables.topologies.get(*topology).is_narrow());
        wide
    }

    /// Groups the nodes by their wide domains. Classes are numbered in the order of the nodes' rows, which no decision
    /// depends on.
    fn classify(&mut self, tables: &Tables) {
        let mut numbers: BTreeMap<Vec<u32>, u32> = BTreeMap::new();
        self.classes.clear();
        for (node, _) in tables.nodes.rows.iter() {
            let domains: Vec<u32> = self
                .wide
                .iter()
                .map(|topology| tables.topologies.domain(*topology, node))
                .collect();
            let next = small(self.classes.len());
            let class = *numbers.entry(domains.clone()).or_insert(next);
            if class == next {
                self.classes.push(Class {
                    domains,
                    ..Class::default()
                });
            }
            self.class_of[node] = class;
        }
    }

    fn consider(&mut self, tables: &Tables, template: &Template, node: usize, version: u32) {
        if let Some(candidate) = self.candidate(tables, template, node, version) {
            let class = self.class_of.get(node).copied().unwrap_or(0);
            self.classes[class as usize].heap.push(candidate);
        }
    }

    /// The node as a candidate, if it has room. Its labels, taints and condition have been checked before.
    fn candidate(
        &self,
        tables: &Tables,
        template: &Template,
        node: usize,
        version: u32,
    ) -> Option<Candidate> {
        let headroom = |(id, wanted): &(usize, i64)| {
            let free = tables.nodes.free_column(*id).get(node).copied().unwrap_or(0);
            *wanted <= free
        };
        let headroom = template.load.amounts.iter().all(headroom)
            && (!tables.nodes.reserved.get(node) || has_headroom(tables, template, node))
            && tables.taken_port(template, node).is_none();
        if !headroom {
            return None;
        }
        let narrow = self
            .narrow_marks()
            .map(|mark| tables.marks(mark, tables.topologies.domain(mark.topology, node)));
        Some(Candidate {
            marks: tables.own_marks(template, node) + narrow.sum::<i64>(),
            rank: Reverse(tables.nodes.rank(node)),
            node: small(node),
            version,
        })
    }

    fn narrow_marks(&self) -> impl Iterator<Item = &Mark> {
        self.rules
            .marks
            .iter()
            .filter(|mark| !self.wide.contains(&mark.topology))
    }

    /// The best node, if any fits.
    pub(crate) fn best(&mut self, tables: &Tables, touched: &Touched) -> Option<usize> {
        let template = &tables.templates.rows[self.template];
        let mut best: Option<(i64, Reverse<u32>, u32)> = None;
        for class in &mut self.classes {
            let Some(marks) = class.marks(tables, template, &self.rules, &self.wide) else {
                continue;
            };
            if let Some(top) = class.top(tables, template, &self.rules, &self.wide, touched) {
                best = best.max(Some((marks + top.marks, top.rank, top.node)));
            }
        }
        best.map(|(_, _, node)| node as usize)
    }
}

impl Class {
    /// The score of the class's wide domains; `None` if one of them violates a constraint.
    fn marks(&self, tables: &Tables, template: &Template, rules: &Rules, wide: &[usize]) -> Option<i64> {
        let domain = |topology: usize| {
            let at = wide.binary_search(&topology).ok()?;
            Some(self.domains[at])
        };
        for rule in &rules.hard {
            if let Some(domain) = domain(rule.topology)
                && tables.broken(template, rule, domain).is_some()
            {
                return None;
            }
        }
        let marks = rules
            .marks
            .iter()
            .filter_map(|mark| Some(tables.marks(mark, domain(mark.topology)?)));
        Some(marks.sum())
    }

    /// The best current candidate whose own domain satisfies the constraints.
    fn top(
        &mut self,
        tables: &Tables,
        template: &Template,
        rules: &Rules,
        wide: &[usize],
        touched: &Touched,
    ) -> Option<Candidate> {
        let narrow = |rule: &&Rule| wide.binary_search(&rule.topology).is_err();
        self.unpark(tables, rules);
        while let Some(top) = self.heap.peek().copied() {
            let node = top.node as usize;
            if top.version != touched.version(node) {
                self.heap.pop();
                continue;
            }
            let mut narrow = rules.hard.iter().enumerate().filter(|(_, rule)| narrow(rule));
            let broken = narrow.find(|(_, rule)| {
                let domain = tables.topologies.domain(rule.topology, node);
                tables.broken(template, rule, domain).is_some()
            });
            let Some((at, rule)) = broken else {
                return Some(top);
            };
            self.heap.pop();
            // Other domains may catch up, so the candidate is parked; nothing else about it changes until its node does.
            let domain = tables.topologies.domain(rule.topology, node);
            if matches!(rule.what, Requirement::BeEven { .. }) && domain != crate::topology::NOWHERE {
                let needed = tables.fewest_needed(rule, domain);
                self.parked.entry((at, needed)).or_default().push(top);
            }
        }
        None
    }

    /// Restores parked candidates whose domains are within the skew again.
    fn unpark(&mut self, tables: &Tables, rules: &Rules) {
        if self.parked.is_empty() {
            return;
        }
        for (at, rule) in rules.hard.iter().enumerate() {
            let fewest = tables.fewest(rule);
            while let Some((key, _)) = self.parked.range((at, i64::MIN)..=(at, fewest)).next() {
                let key = *key;
                let back = self.parked.remove(&key).unwrap_or_default();
                self.heap.extend(back);
            }
        }
    }
}

fn has_headroom(tables: &Tables, template: &Template, node: usize) -> bool {
    let mut amounts = template.load.amounts.iter();
    amounts.all(|(id, wanted)| *wanted <= tables.headroom(template, *id, node))
}

impl Tables {
    /// The part of the score that depends on the node alone.
    pub(crate) fn own_marks(&self, template: &Template, node: usize) -> i64 {
        let row = &self.nodes.rows[node];
        let [cpu, memory] = self.nodes.fractions(node, template.load.nominal);
        let headroom = match row.scoring {
            Scoring::Spread => {
                let copies = template.owner.map_or(0, |owner| self.owners.copies(owner, node));
                score::spread(cpu, memory) + score::copies(copies)
            }
            Scoring::Pack => score::pack(cpu, memory),
        };
        let bytes = self.images.bytes(&template.images, node);
        let images = score::images(bytes, template.containers);
        headroom + images + self.node_sets.rows[template.node_set].marks(node, row)
    }

    /// The full score of a feasible node.
    pub(crate) fn all_marks(&self, template: &Template, rules: &Rules, node: usize) -> i64 {
        let marks = rules.marks.iter();
        let others = marks.map(|mark| self.marks(mark, self.topologies.domain(mark.topology, node)));
        self.own_marks(template, node) + others.sum::<i64>()
    }
}
