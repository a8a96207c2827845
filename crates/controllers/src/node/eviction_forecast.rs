//! Describes whether and when pods are evicted from an unready or tainted node.

use std::cell::{OnceCell, RefCell};

use skep_api::{Kind, Node, ObjectKey, Pod, TaintEffect, Time, duration};
use skep_state::State;

use super::{
    Outages, TrialPlacement,
    eviction::{deadlines, is_made_again},
    taints::is_outage,
};
use crate::{Settings, manager::scheduler_of};

/// Describes whether and when pods are evicted.
pub struct Evictions<'a> {
    state: &'a State,
    settings: &'a Settings,
    now: Time,
    outages: OnceCell<Outages>,
    trial_placement: OnceCell<RefCell<TrialPlacement>>,
}

impl<'a> Evictions<'a> {
    /// For this state and time.
    pub fn new(state: &'a State, settings: &'a Settings, now: Time) -> Self {
        Self {
            state,
            settings,
            now,
            outages: OnceCell::new(),
            trial_placement: OnceCell::new(),
        }
    }

    /// Why the pod stays on its node, or when it is evicted; `None` if no taint affects it.
    pub fn forecast(&self, pod: &Pod) -> Option<String> {
        let name = &pod.spec.node_name;
        let node = self.state.get::<Node>(&ObjectKey::cluster(name))?;
        let mut taints = node.spec.taints.iter();
        let taint = taints.find(|taint| taint.effect == TaintEffect::NoExecute)?;
        if pod.is_terminal() || pod.metadata.is_deleting() {
            return None;
        }
        let deadlines = deadlines(self.state, self.settings, self.now, node, pod);
        if let Some(at) = deadlines.order {
            return Some(format!(
                "leaves node {name} {}: it does not tolerate a taint there",
                self.when(at)
            ));
        }
        if !is_outage(taint) {
            return None;
        }
        let Some(at) = deadlines.outage else {
            return Some(format!(
                "stays on node {name}, which is not ready: {}",
                self.why_for_ever(pod)
            ));
        };
        let outages = self.outages.get_or_init(|| Outages::of(self.state));
        if outages.is_widespread() {
            let unready = outages.count();
            let all = self.state.count(Kind::Node);
            return Some(format!(
                "stays on node {name}, which is not ready: {unready} of {all} nodes are not, and no pods are evicted until \
                 more of them are back"
            ));
        }
        let trial_placement = self.trial_placement.get_or_init(|| {
            RefCell::new(TrialPlacement::new(
                self.state,
                &scheduler_of(self.state, self.settings),
                outages,
            ))
        });
        Some(match trial_placement.borrow_mut().take(self.state, pod) {
            Ok(()) => format!(
                "leaves node {name} {} unless that is ready again: another node can take it",
                self.when(at)
            ),
            Err(why) => {
                format!("stays on node {name}, which is not ready: no other node could take it: {why}")
            }
        })
    }

    fn why_for_ever(&self, pod: &Pod) -> String {
        let of_stateful_set = pod
            .metadata
            .controller()
            .is_some_and(|owner| owner.kind == Kind::StatefulSet.as_str());
        let is_made_again = is_made_again(self.state, pod);
        // Admission gives a toleration without limit to the pods that stay for one of the other reasons.
        if pod.is_daemon() || is_made_again && self.settings.default_toleration.is_some() {
            "it tolerates that without limit".to_owned()
        } else if is_made_again {
            "this cluster evicts no pods for that".to_owned()
        } else if of_stateful_set {
            format!(
                "no other pod gets its name while it may still run there; if the machine is off for good: skep node lost {}",
                pod.spec.node_name
            )
        } else {
            "nobody would make it again elsewhere".to_owned()
        }
    }

    fn when(&self, at: Time) -> String {
        if at <= self.now {
            return "now".to_owned();
        }
        format!("in {}", duration::human(at.since(self.now)))
    }
}
