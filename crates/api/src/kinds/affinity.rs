//! Node affinity, pod affinity and pod anti-affinity.

use serde::{Deserialize, Serialize};

use crate::{LabelSelector, StringMap, is_default};

/// Restricts or ranks the nodes for a pod. Requirements are checked only when the pod is scheduled: a running pod stays.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct Affinity {
    /// Attracts the pod to nodes, by their labels.
    #[serde(skip_serializing_if = "is_default")]
    pub node_affinity: Option<NodeAffinity>,
    /// Attracts the pod to nodes (or zones) that run certain other pods.
    #[serde(skip_serializing_if = "is_default")]
    pub pod_affinity: Option<PodAffinity>,
    /// Keeps the pod away from nodes (or zones) that run certain other pods.
    #[serde(skip_serializing_if = "is_default")]
    pub pod_anti_affinity: Option<PodAntiAffinity>,
}

/// Attracts a pod to nodes, by their labels.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct NodeAffinity {
    /// Requirement: the pod is only scheduled to nodes that this selects.
    #[serde(skip_serializing_if = "is_default")]
    pub required_during_scheduling_ignored_during_execution: Option<NodeSelector>,
    /// Preference: nodes with the largest sum of weights rank highest.
    #[serde(skip_serializing_if = "is_default")]
    pub preferred_during_scheduling_ignored_during_execution: Vec<PreferredSchedulingTerm>,
}

/// Selects nodes: one of the terms must hold.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
#[cfg_attr(test, schemars(extend("x-kubernetes-map-type" = "atomic")))]
pub struct NodeSelector {
    /// The terms; at least one.
    pub node_selector_terms: Vec<NodeSelectorTerm>,
}

/// Selects nodes: every requirement must hold. A term without requirements selects no node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct NodeSelectorTerm {
    /// Requirements on the node's labels.
    #[serde(skip_serializing_if = "is_default")]
    pub match_expressions: Vec<NodeSelectorRequirement>,
    /// Requirements on the node's fields; `metadata.name` is the only one.
    #[serde(skip_serializing_if = "is_default")]
    pub match_fields: Vec<NodeSelectorRequirement>,
}

/// One requirement on a label or field of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct NodeSelectorRequirement {
    /// The label's key, or the field's name.
    pub key: String,
    /// How the value is compared with `values`.
    pub operator: NodeSelectorOperator,
    /// Needed for In and NotIn, one whole number for Gt and Lt, empty for Exists and DoesNotExist.
    #[serde(skip_serializing_if = "is_default")]
    pub values: Vec<String>,
}

/// How a node's value is compared.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum NodeSelectorOperator {
    /// The value is one of `values`.
    #[default]
    In,
    /// The label is missing, or its value is none of `values`.
    NotIn,
    /// The label exists.
    Exists,
    /// The label does not exist.
    DoesNotExist,
    /// The value is a whole number greater than the one in `values`.
    Gt,
    /// The value is a whole number less than the one in `values`.
    Lt,
}

/// Ranks the selected nodes higher.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct PreferredSchedulingTerm {
    /// Weight, 1 to 100.
    pub weight: i32,
    /// Selects the nodes.
    pub preference: NodeSelectorTerm,
}

/// Attracts a pod to nodes (or zones) that run certain other pods.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct PodAffinity {
    /// Requirement: all terms must hold on the pod's node.
    #[serde(skip_serializing_if = "is_default")]
    pub required_during_scheduling_ignored_during_execution: Vec<PodAffinityTerm>,
    /// Preference: nodes with the largest sum of weights rank highest.
    #[serde(skip_serializing_if = "is_default")]
    pub preferred_during_scheduling_ignored_during_execution: Vec<WeightedPodAffinityTerm>,
}

/// Keeps a pod away from nodes (or zones) that run certain other pods. It is symmetric: those pods are kept away from this
/// one, too.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct PodAntiAffinity {
    /// Requirement: none of the terms may hold on the pod's node.
    #[serde(skip_serializing_if = "is_default")]
    pub required_during_scheduling_ignored_during_execution: Vec<PodAffinityTerm>,
    /// Preference: nodes with the smallest sum of weights rank highest.
    #[serde(skip_serializing_if = "is_default")]
    pub preferred_during_scheduling_ignored_during_execution: Vec<WeightedPodAffinityTerm>,
}

/// Holds on a node if one of the selected pods runs on a node with the same value of the label `topologyKey`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct PodAffinityTerm {
    /// Selects the pods by label; none where left out, all where empty.
    #[serde(skip_serializing_if = "is_default")]
    pub label_selector: Option<LabelSelector>,
    /// Namespaces of the pods; the pod's own where neither this nor `namespaceSelector` is stated.
    #[serde(skip_serializing_if = "is_default")]
    pub namespaces: Vec<String>,
    /// Node label that defines the domain: `kubernetes.io/hostname`, `topology.kubernetes.io/zone`, …
    pub topology_key: String,
    /// Selects further namespaces by label; all of them where empty.
    #[serde(skip_serializing_if = "is_default")]
    pub namespace_selector: Option<LabelSelector>,
    /// Label keys: the selected pods must have the same values as this pod.
    #[serde(skip_serializing_if = "is_default")]
    pub match_label_keys: Vec<String>,
    /// Label keys: the selected pods must have other values than this pod.
    #[serde(skip_serializing_if = "is_default")]
    pub mismatch_label_keys: Vec<String>,
}

/// Ranks the nodes on which the term holds higher (lower, for anti-affinity).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct WeightedPodAffinityTerm {
    /// Weight, 1 to 100.
    pub weight: i32,
    /// The term.
    pub pod_affinity_term: PodAffinityTerm,
}

impl NodeSelector {
    /// Selects the nodes with these names.
    pub fn of_names(names: Vec<String>) -> Self {
        let mut selector = Self {
            node_selector_terms: vec![NodeSelectorTerm::default()],
        };
        selector.narrow(names);
        selector
    }

    /// Selects only those of its nodes that have one of these names.
    pub fn narrow(&mut self, names: Vec<String>) {
        let named = NodeSelectorRequirement {
            key: "metadata.name".to_owned(),
            operator: NodeSelectorOperator::In,
            values: names,
        };
        for term in &mut self.node_selector_terms {
            term.match_fields.push(named.clone());
        }
    }

    /// True if one of the terms selects the node with this name and these labels.
    pub fn selects(&self, name: &str, labels: &StringMap) -> bool {
        self.node_selector_terms
            .iter()
            .any(|term| term.selects(name, labels))
    }
}

impl NodeSelectorTerm {
    /// True if there are requirements, and all hold for the node with this name and these labels.
    pub fn selects(&self, name: &str, labels: &StringMap) -> bool {
        let mut expressions = self.match_expressions.iter();
        let mut fields = self.match_fields.iter();
        expressions.len() + fields.len() > 0
            && expressions.all(|wanted| wanted.holds(labels.get(&wanted.key).map(String::as_str)))
            && fields.all(|wanted| wanted.holds((wanted.key == "metadata.name").then_some(name)))
    }
}

impl NodeSelectorRequirement {
    fn holds(&self, value: Option<&str>) -> bool {
        let listed = || value.is_some_and(|value| self.values.iter().any(|one| one == value));
        let numbers = || {
            let bound: i64 = self.values.first()?.parse().ok()?;
            Some((value?.parse::<i64>().ok()?, bound))
        };
        match self.operator {
            NodeSelectorOperator::In => listed(),
            NodeSelectorOperator::NotIn => !listed(),
            NodeSelectorOperator::Exists => value.is_some(),
            NodeSelectorOperator::DoesNotExist => value.is_none(),
            NodeSelectorOperator::Gt => numbers().is_some_and(|(value, bound)| value > bound),
            NodeSelectorOperator::Lt => numbers().is_some_and(|(value, bound)| value < bound),
        }
    }
}
