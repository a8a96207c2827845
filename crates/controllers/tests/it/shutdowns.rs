//! Nodes that shut down in order, and the Jobs that this interrupts.

use serde_json::{Value, from_value, json};
use skep_api::{
    Condition, ConditionStatus, Job, Node, NodeCondition, NodeConditionType, Pod, PodPhase, RestartPolicy,
};
use skep_test_kit::job;

use crate::sim::Sim;

/// A running job without retries, and the name of its pod, whose status is left to the test.
fn running(restart_policy: RestartPolicy, failure_policy: Value) -> (Sim, String) {
    let mut sim = Sim::new();
    let failure_policy = from_value(failure_policy).unwrap();
    sim.create(job("sum").with(|spec| {
        spec.template.spec.restart_policy = restart_policy;
        spec.pod_failure_policy = failure_policy;
        spec.backoff_limit = Some(0);
    }));
    sim.advance(5);
    let Pod { metadata, spec, .. } = sim.pods()[0].clone();
    sim.kubelet.dead.insert(spec.node_name.clone());
    (sim, metadata.name.clone())
}

fn fails(sim: &mut Sim) -> bool {
    sim.settle();
    Condition::is_true(&sim.get::<Job>("sum").status.conditions, "FailureTarget")
}

#[test]
fn a_pod_that_a_shutdown_has_ended_counts_unless_the_policy_ignores_it() {
    let pattern = json!({"type": "DisruptionTarget", "status": "True"});
    let ignoring = json!({"rules": [{"action": "Ignore", "onPodConditions": [pattern]}]});
    for (policy, counts) in [(Value::Null, true), (ignoring, false)] {
        let (mut sim, name) = running(RestartPolicy::Never, policy);
        sim.status::<Pod>(&name, |pod| {
            let disrupted = Condition::new(
                "DisruptionTarget",
                ConditionStatus::True,
                "TerminationByKubelet",
                "",
            );
            pod.status.conditions.push(disrupted);
            pod.status.phase = PodPhase::Failed;
        });
        assert_eq!(fails(&mut sim), counts);
        sim.advance(11);
        assert_eq!(sim.get::<Job>("sum").status.active, i32::from(!counts));
    }
}

#[test]
fn a_container_that_a_shutdown_has_stopped_runs_again_without_a_retry() {
    let (mut sim, name) = running(RestartPolicy::OnFailure, Value::Null);
    for (restarts, state, is_failure) in [
        (0, json!({"waiting": {"reason": "NodeShutdown"}}), false),
        (1, json!({"running": {}}), false),
        (1, json!({"terminated": {"exitCode": 1}}), true),
    ] {
        sim.status::<Pod>(&name, |pod| {
            let stopped = json!({"terminated": {"exitCode": 143, "reason": "NodeShutdown"}});
            let status = &mut pod.status.container_statuses[0];
            status.restart_count = restarts;
            status.state = from_value(state.clone()).unwrap();
            status.last_state = from_value(stopped).unwrap();
        });
        assert_eq!(fails(&mut sim), is_failure, "{state}");
    }
}

#[test]
fn a_node_still_names_its_shutdown_after_its_lease_has_expired() {
    let mut sim = Sim::new();
    let conditions = json!([{"type": "Ready", "status": "False", "reason": Node::SHUTDOWN}]);
    sim.status::<Node>("a", |node| {
        node.status.conditions = from_value(conditions).unwrap();
    });
    sim.kubelet.dead.extend(["a", "b"].map(str::to_owned));
    sim.advance(60);
    for (name, was_orderly) in [("a", true), ("b", false)] {
        let node = sim.get::<Node>(name);
        let ready = NodeCondition::find(&node.status.conditions, NodeConditionType::Ready).unwrap();
        assert!(!node.is_shutting_down());
        assert_eq!(ready.message.starts_with(Node::SHUTDOWN), was_orderly);
    }
}
