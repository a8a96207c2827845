//! Tells the effects of a node's orderly shutdown from those of a failure.

use skep_api::{Condition, Node, NodeCondition, NodeConditionType, ObjectKey, PersistentVolumeClaim, Pod};
use skep_state::State;

/// True from the start of a shutdown until the node is back. When its lease expires, the reason moves into the message.
pub(super) fn is_shut_down(node: &Node) -> bool {
    let ready = NodeCondition::find(&node.status.conditions, NodeConditionType::Ready);
    node.is_shutting_down() || ready.is_some_and(|ready| ready.message.starts_with(Node::SHUTDOWN))
}

/// True if the pod is stopped until its node is back.
pub(super) fn is_suspended(pod: &Pod) -> bool {
    let ready = Condition::find(&pod.status.conditions, "Ready");
    !pod.is_terminal() && ready.is_some_and(|ready| ready.reason == Node::SHUTDOWN)
}

/// The name of the node with the claim's data, if that node is shut down.
pub(super) fn shut_down_node_of<'a>(state: &'a State, claim: &PersistentVolumeClaim) -> Option<&'a str> {
    let name = state.volume_of(claim)?.manager()?;
    is_shut_down(state.get::<Node>(&ObjectKey::cluster(name))?).then_some(name)
}
