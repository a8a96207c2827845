//! Refuses a ClusterNetworkPolicy that the nodes would not enforce as it is written.

use skep_api::{FieldError, Node, Object, Reason, custom::CLUSTER_POLICIES_SINCE};
use skep_net_plan::policy::ClusterPolicy;

use crate::review::{Outcome, Review};

pub(crate) fn check(review: &Review<'_>, object: &Object) -> Outcome {
    if object.kind() != ClusterPolicy::kind() || object.meta().is_deleting() {
        return Ok(Vec::new());
    }
    let mut faults = ClusterPolicy::faults(object);
    let is_old = |node: &&Node| {
        node.older_agent_format()
            .is_some_and(|format| format < CLUSTER_POLICIES_SINCE)
    };
    if let Some(node) = review.state.list::<Node>(None).find(is_old) {
        let message = format!(
            "the agent of node {} would ignore the policy: upgrade skep there first",
            node.metadata.name
        );
        faults.push(FieldError::new("spec", Reason::NotSupported, message));
    }
    if faults.is_empty() {
        Ok(Vec::new())
    } else {
        Err(faults)
    }
}
