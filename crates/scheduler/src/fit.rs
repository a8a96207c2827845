//! Whether a node fits a pod by its name, labels and taints alone: for daemon sets, which have a pod on each such node.

use skep_api::{Node, PodSpec, TaintEffect};

use crate::{node::NodeRow, node_set::Demands, template::demands};

/// A pod's demands on nodes.
#[derive(Clone, Debug)]
pub struct NodeFit {
    demands: Demands,
    node_name: String,
}

/// Whether a node fits a pod.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fit {
    /// The pod may be placed there.
    Yes,
    /// The pod does not tolerate a taint with the effect `NoSchedule`: it may stay there, but not be placed there.
    ToStay,
    /// The pod must not run there.
    No,
}

impl NodeFit {
    /// The demands of pods with this spec.
    pub fn of(spec: &PodSpec) -> Self {
        Self {
            demands: demands(spec),
            node_name: spec.node_name.clone(),
        }
    }

    /// Whether this node fits.
    pub fn on(&self, node: &Node) -> Fit {
        let row = NodeRow::of(node);
        let elsewhere = !self.node_name.is_empty() && self.node_name != node.metadata.name;
        if elsewhere || !self.demands.selects(&row) {
            return Fit::No;
        }
        let refused = row.taints.iter().filter(|taint| !self.demands.tolerates(taint));
        let effects: Vec<TaintEffect> = refused.map(|taint| taint.effect).collect();
        if effects.contains(&TaintEffect::NoExecute) {
            Fit::No
        } else if effects.is_empty() {
            Fit::Yes
        } else {
            Fit::ToStay
        }
    }
}

#[cfg(test)]
mod tests {
    use skep_test_kit::{node, pod};

    use super::*;

    #[test]
    fn labels_and_taints_decide() {
        let fit = NodeFit::of(&pod("log").node_selector("disk", "ssd").build().spec);
        let ssd = || node("a").label("disk", "ssd");
        assert_eq!(fit.on(&ssd().build()), Fit::Yes);
        assert_eq!(fit.on(&node("b").build()), Fit::No);
        let tainted = |effect| ssd().taint("gpu", "yes", effect).build();
        assert_eq!(fit.on(&tainted(TaintEffect::PreferNoSchedule)), Fit::Yes);
        assert_eq!(fit.on(&tainted(TaintEffect::NoSchedule)), Fit::ToStay);
        assert_eq!(fit.on(&tainted(TaintEffect::NoExecute)), Fit::No);
    }
}
