//! Readiness gates: conditions that clients set on a pod, and their effect on the condition Ready.

use crate::{Condition, ConditionStatus, Pod};

/// The reason of Ready while only gates keep it false.
const GATED: &str = "ReadinessGatesNotReady";

impl Pod {
    /// The condition types of the readiness gates.
    pub fn readiness_gates(&self) -> impl Iterator<Item = &str> {
        self.spec
            .readiness_gates
            .iter()
            .map(|gate| gate.condition_type.as_str())
    }

    /// The readiness gates whose condition is missing or not true.
    pub fn closed_readiness_gates(&self) -> impl Iterator<Item = &str> {
        self.readiness_gates()
            .filter(|gate| !Condition::is_true(&self.status.conditions, gate))
    }

    /// True if the pod is ready, or only its readiness gates keep it from being so.
    pub fn is_ready_but_for_gates(&self) -> bool {
        self.gated_ready().is_some()
    }

    /// Completes a new status: keeps the gates' conditions of `before` that it omits, as agents' reports do, and applies the
    /// gates to Ready. Runs when the log is applied, so that an agent and a client cannot overwrite each other.
    pub fn apply_readiness_gates(&mut self, before: &Self) {
        if self.spec.readiness_gates.is_empty() {
            return;
        }
        for condition in before.gate_conditions() {
            if Condition::find(&self.status.conditions, &condition.r#type).is_none() {
                self.status.conditions.push(condition.clone());
            }
        }
        let Some(mut gated) = self.gated_ready() else {
            return;
        };
        let former = Condition::find(&before.status.conditions, "Ready");
        if let Some(former) = former.filter(|former| former.status == gated.status) {
            gated.last_transition_time = former.last_transition_time;
        }
        let mut conditions = self.status.conditions.iter_mut();
        if let Some(ready) = conditions.find(|condition| condition.r#type == "Ready") {
            *ready = gated;
        }
    }

    fn gate_conditions(&self) -> impl Iterator<Item = &Condition> {
        self.status
            .conditions
            .iter()
            .filter(|condition| self.readiness_gates().any(|gate| gate == condition.r#type))
    }

    /// Ready as the gates decide it; `None` if something else keeps the pod unready.
    fn gated_ready(&self) -> Option<Condition> {
        let ready = Condition::find(&self.status.conditions, "Ready")
            .filter(|ready| ready.status == ConditionStatus::True || ready.reason == GATED)?;
        let closed: Vec<&str> = self.closed_readiness_gates().collect();
        let mut gated = if closed.is_empty() {
            Condition::new("Ready", ConditionStatus::True, "", "")
        } else {
            let message = format!("readiness gates that are not true: [{}]", closed.join(" "));
            Condition::new("Ready", ConditionStatus::False, GATED, message)
        };
        let causes = self.gate_conditions().chain([ready]);
        gated.last_transition_time = causes.filter_map(|cause| cause.last_transition_time).max();
        Some(gated)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        ConditionStatus::{False, True},
        PodReadinessGate, Time,
    };

    fn condition(name: &str, status: ConditionStatus, millis: i64) -> Condition {
        Condition {
            last_transition_time: Some(Time::from_millis(millis)),
            ..Condition::new(name, status, "", "")
        }
    }

    fn written(before: &Pod, conditions: Vec<Condition>) -> Pod {
        let mut pod = before.clone();
        pod.status.conditions = conditions;
        pod.apply_readiness_gates(before);
        pod
    }

    /// A pod whose agent reports this readiness at 1 s, and whose gate opens at 5 s.
    fn opened(containers: ConditionStatus) -> Pod {
        let mut pod = Pod::default();
        pod.spec.readiness_gates.push(PodReadinessGate {
            condition_type: "gate".to_owned(),
        });
        let pod = written(&pod, vec![condition("Ready", containers, 1000)]);
        assert!(!pod.is_ready());
        written(
            &pod,
            vec![pod.status.conditions[0].clone(), condition("gate", True, 5000)],
        )
    }

    #[test]
    fn a_pod_is_ready_since_its_gate_opened_and_a_repeated_report_changes_nothing() {
        let pod = opened(True);
        assert_eq!(pod.available_at(0), Some(Time::from_millis(5000)));
        assert_eq!(written(&pod, vec![condition("Ready", True, 1000)]), pod);
    }

    #[test]
    fn an_open_gate_does_not_outweigh_unready_containers() {
        assert!(!opened(False).is_ready());
    }
}
