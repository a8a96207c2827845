//! Node eligibility by labels, taints and condition: computed once for each node and set of demands, and again when the
//! node changes.

use std::collections::HashMap;

use skep_api::{
    ConditionStatus, NodeSelector, NodeSelectorOperator as Operator, NodeSelectorRequirement,
    NodeSelectorTerm, PreferredSchedulingTerm, StringMap, Taint, Toleration,
};

use crate::{
    bits::Bits,
    node::NodeRow,
    obstacle::{Obstacle, effect_text},
    score,
    slab::Slab,
};

/// The longest affinity in an explanation.
const WORDS_MAX: usize = 160;

/// A pod's demands on nodes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Demands {
    pub(crate) node_selector: StringMap,
    pub(crate) required: Option<NodeSelector>,
    pub(crate) preferred: Vec<PreferredSchedulingTerm>,
    pub(crate) tolerations: Vec<Toleration>,
    /// True if cordoned and unready nodes are acceptable.
    pub(crate) unschedulable_will_do: bool,
    pub(crate) not_ready_will_do: bool,
    pub(crate) unreachable_will_do: bool,
}

/// A set of demands, and the nodes that satisfy them.
#[derive(Clone, Debug)]
pub(crate) struct NodeSet {
    pub(crate) demands: Demands,
    /// The eligible nodes; `None` for pods that name their node, which need no table.
    pub(crate) good: Option<Bits>,
    /// Score of preferred node affinity by node; empty if there is none.
    marks: Vec<i64>,
    identity: String,
    templates: u32,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct NodeSets {
    pub(crate) rows: Slab<NodeSet>,
    /// For lookups only: iteration order would not be deterministic.
    by_identity: HashMap<String, usize>,
}

impl Demands {
    pub(crate) fn tolerates(&self, taint: &Taint) -> bool {
        self.tolerations
            .iter()
            .any(|toleration| toleration.tolerates(taint))
    }

    /// The first obstacle that depends on the node alone.
    pub(crate) fn obstacle<'a>(&'a self, node: &'a NodeRow) -> Option<Obstacle<'a>> {
        self.condition(node)
            .or_else(|| self.labels(node))
            .or_else(|| self.taints(node))
    }

    fn condition(&self, node: &NodeRow) -> Option<Obstacle<'static>> {
        if node.cordoned && !self.unschedulable_will_do {
            return Some(Obstacle::Cordoned);
        }
        let will_do = match node.ready {
            ConditionStatus::True => true,
            ConditionStatus::False => self.not_ready_will_do,
            ConditionStatus::Unknown => self.unreachable_will_do,
        };
        (!will_do).then_some(Obstacle::NotReady)
    }

    fn labels<'a>(&'a self, node: &NodeRow) -> Option<Obstacle<'a>> {
        let mut missing = self.node_selector.iter();
        if let Some((key, value)) = missing.find(|(key, value)| node.labels.get(key) != Some(*value)) {
            return Some(Obstacle::Label(key, value));
        }
        let selected = self
            .required
            .as_ref()
            .is_none_or(|required| required.selects(&node.name, &node.labels));
        (!selected).then_some(Obstacle::NodeAffinity)
    }

    fn taints<'a>(&self, node: &'a NodeRow) -> Option<Obstacle<'a>> {
        let hurdle = node.taints.iter().find(|taint| !self.tolerates(taint))?;
        Some(Obstacle::Taint(
            hurdle.key.as_str(),
            hurdle.value.as_str(),
            effect_text(hurdle.effect),
        ))
    }

    /// True if nodeSelector and required node affinity match the node.
    pub(crate) fn selects(&self, node: &NodeRow) -> bool {
        self.labels(node).is_none()
    }

    /// True if the pod tolerates all taints of the node.
    pub(crate) fn tolerates_all(&self, node: &NodeRow) -> bool {
        self.condition(node).is_none() && self.taints(node).is_none()
    }

    /// The node, if the required affinity is nothing but its name, as for a pod whose data is there.
    pub(crate) fn only_node(&self) -> Option<&String> {
        let required = self.required.as_ref()?;
        let name = required
            .node_selector_terms
            .first()?
            .match_fields
            .first()?
            .values
            .first()?;
        (*required == NodeSelector::of_names(vec![name.clone()])).then_some(name)
    }

    /// The required affinity in selector syntax, shortened if it is long.
    pub(crate) fn affinity_words(&self) -> String {
        let terms = self
            .required
            .iter()
            .flat_map(|required| &required.node_selector_terms);
        let terms: Vec<String> = terms.map(term_words).collect();
        let text = terms.join(" or ");
        if text.chars().count() <= WORDS_MAX {
            return text;
        }
        text.chars().take(WORDS_MAX).chain(['…']).collect()
    }

    /// True if the node's labels matter.
    pub(crate) fn is_choosy(&self) -> bool {
        !self.node_selector.is_empty() || self.required.is_some()
    }

    fn marks(&self, node: &NodeRow) -> i64 {
        let untolerated = node
            .soft_taints
            .iter()
            .filter(|taint| !self.tolerates(taint))
            .count();
        let preferred = self
            .preferred
            .iter()
            .filter(|term| term.preference.selects(&node.name, &node.labels));
        let weight: i64 = preferred.map(|term| i64::from(term.weight)).sum();
        score::preferred(weight) - score::soft_taints(untolerated)
    }
}

fn term_words(term: &NodeSelectorTerm) -> String {
    let all = term.match_expressions.iter().chain(&term.match_fields);
    let all: Vec<String> = all.map(requirement_words).collect();
    all.join(" and ")
}

fn requirement_words(wanted: &NodeSelectorRequirement) -> String {
    let key = &wanted.key;
    let values = &wanted.values;
    match (wanted.operator, values.as_slice()) {
        (Operator::In, [value]) => format!("{key}={value}"),
        (Operator::In, _) => format!("{key} in ({})", values.join(",")),
        (Operator::NotIn, [value]) => format!("{key}!={value}"),
        (Operator::NotIn, _) => format!("{key} notin ({})", values.join(",")),
        (Operator::Exists, _) => key.clone(),
        (Operator::DoesNotExist, _) => format!("!{key}"),
        (Operator::Gt, _) => format!("{key}>{}", values.join(",")),
        (Operator::Lt, _) => format!("{key}<{}", values.join(",")),
    }
}

impl NodeSet {
    /// The score of preferred node affinity.
    pub(crate) fn marks(&self, index: usize, node: &NodeRow) -> i64 {
        match self.good {
            Some(_) => self.marks.get(index).copied().unwrap_or(0),
            None => self.demands.marks(node),
        }
    }

    fn judge(&mut self, index: usize, node: Option<&NodeRow>) {
        let Some(good) = &mut self.good else { return };
        good.set(
            index,
            node.is_some_and(|node| self.demands.obstacle(node).is_none()),
        );
        let marks = node.map_or(0, |node| self.demands.marks(node));
        if marks != 0 && self.marks.len() <= index {
            self.marks.resize(index + 1, 0);
        }
        if let Some(slot) = self.marks.get_mut(index) {
            *slot = marks;
        }
    }
}

impl NodeSets {
    /// Interns demands. A table of nodes is kept if `tabled`.
    pub(crate) fn hold<'a>(
        &mut self,
        identity: &str,
        demands: impl FnOnce() -> Demands,
        tabled: bool,
        nodes: impl Iterator<Item = (usize, &'a NodeRow)>,
    ) -> usize {
        if let Some(index) = self.by_identity.get(identity) {
            self.rows[*index].templates += 1;
            return *index;
        }
        let mut node_set = NodeSet {
            demands: demands(),
            good: tabled.then(Bits::default),
            marks: Vec::new(),
            identity: identity.to_owned(),
            templates: 1,
        };
        if tabled {
            nodes.for_each(|(index, node)| node_set.judge(index, Some(node)));
        }
        let index = self.rows.insert(node_set);
        self.by_identity.insert(identity.to_owned(), index);
        index
    }

    /// Adds a reference.
    pub(crate) fn keep(&mut self, index: usize) {
        self.rows[index].templates += 1;
    }

    pub(crate) fn release(&mut self, index: usize) {
        self.rows[index].templates -= 1;
        if self.rows[index].templates == 0 {
            let gone = self.rows.remove(index);
            self.by_identity.remove(&gone.identity);
        }
    }

    /// Updates a changed node; `None` if it was removed.
    pub(crate) fn node(&mut self, index: usize, node: Option<&NodeRow>) {
        for (_, node_set) in self.rows.iter_mut() {
            node_set.judge(index, node);
        }
    }
}
