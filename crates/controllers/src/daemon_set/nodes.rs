//! The nodes with their pods of a daemon set.

use std::collections::BTreeMap;

use skep_api::{DaemonSet, Node, NodeCondition, NodeConditionType, Pod, PodSpec};
use skep_scheduler::{Fit, NodeFit};
use skep_state::State;

use super::pod::{Missing, node_of};
use crate::{
    pods::{is_active, selected_pods},
    revisions::revision_of,
};

/// A node and the set's pods that are on it or meant for it.
#[derive(Debug)]
pub(super) struct OnNode<'a> {
    pub(super) node: &'a str,
    pub(super) fit: Fit,
    /// True if the node is ready.
    pub(super) ready: bool,
    /// The hash of the revision that the node is to run.
    pub(super) revision: &'a str,
    /// Oldest first.
    pub(super) pods: Vec<&'a Pod>,
}

/// All nodes, and those removed ones that pods are still meant for.
pub(super) fn all<'a>(
    state: &'a State,
    set: &'a DaemonSet,
    spec: &PodSpec,
    revision: &'a str,
) -> Vec<OnNode<'a>> {
    let mut by_node: BTreeMap<&str, Vec<&Pod>> = BTreeMap::new();
    for pod in selected_pods(state, &set.metadata.uid, &set.spec.selector) {
        by_node.entry(node_of(pod)).or_default().push(pod);
    }
    for pods in by_node.values_mut() {
        pods.sort_by_key(|pod| (pod.metadata.creation_timestamp, &pod.metadata.name));
    }
    let fit = NodeFit::of(spec);
    let mut nodes: Vec<OnNode<'_>> = state
        .list::<Node>(None)
        .map(|node| OnNode {
            node: &node.metadata.name,
            fit: fit_of(&fit, node),
            revision,
            ready: NodeCondition::is_true(&node.status.conditions, NodeConditionType::Ready),
            pods: by_node.remove(node.metadata.name.as_str()).unwrap_or_default(),
        })
        .collect();
    nodes.extend(by_node.into_iter().map(|(node, pods)| OnNode {
        node,
        fit: Fit::No,
        ready: false,
        revision,
        pods,
    }));
    nodes
}

pub(super) fn fit_of(fit: &NodeFit, node: &Node) -> Fit {
    if node.metadata.is_deleting() {
        Fit::No
    } else {
        fit.on(node)
    }
}

impl<'a> OnNode<'a> {
    pub(super) fn missing(&self, failed: Option<&'a Pod>) -> Missing<'a> {
        Missing {
            node: self.node,
            revision: self.revision,
            failed,
        }
    }

    /// As [`Self::new_and_old`], for the revision that the node is to run.
    pub(super) fn wanted_and_other(&self) -> (Option<&'a Pod>, Option<&'a Pod>) {
        self.new_and_old(self.revision)
    }

    /// The oldest active pod of the revision with this hash, and the oldest one of another revision.
    pub(super) fn new_and_old(&self, update: &str) -> (Option<&'a Pod>, Option<&'a Pod>) {
        let find = |new: bool| {
            let mut active = self.pods.iter().copied().filter(|pod| is_active(pod));
            active.find(|pod| (revision_of(pod) == update) == new)
        };
        (find(true), find(false))
    }
}
