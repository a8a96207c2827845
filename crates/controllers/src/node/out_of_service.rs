//! The taint with which a person declares that a node is switched off, so that its pods and volumes may go elsewhere.

use skep_api::{Node, NodeCondition, NodeConditionType, ObjectKey};
use skep_state::State;

const TAINT: &str = "node.kubernetes.io/out-of-service";

/// True if the node has the taint and is not ready: a ready node has been switched on again.
pub(crate) fn is_declared(node: &Node) -> bool {
    !is_ready(node) && node.spec.taints.iter().any(|taint| taint.key == TAINT)
}

/// The end of a message about a volume that this node holds; empty if the node is ready.
pub(crate) fn remedy(state: &State, name: &str) -> String {
    match state.get::<Node>(&ObjectKey::cluster(name)) {
        Some(node) if !is_ready(node) && !is_declared(node) => {
            format!(
                "; that node is not ready: if it is switched off, run `skep taint node {name} {TAINT}=nodeshutdown:NoExecute`"
            )
        }
        _ => String::new(),
    }
}

fn is_ready(node: &Node) -> bool {
    NodeCondition::is_true(&node.status.conditions, NodeConditionType::Ready)
}
