//! The success policies and pod failure policies of Jobs.

use skep_api::{
    Condition, Job, Pod, PodFailurePolicy, PodFailurePolicyAction as Action,
    PodFailurePolicyOnExitCodesOperator, PodFailurePolicyOnExitCodesRequirement,
    PodFailurePolicyOnPodConditionsPattern, PodFailurePolicyRule, Resource, SuccessPolicy, SuccessPolicyRule,
};
use skep_state::{Change, DeleteOptions, Verb};
use skep_test_kit::job;

use super::{active, created, end, per_index};
use crate::sim::Sim;

fn rule(action: Action) -> PodFailurePolicyRule {
    PodFailurePolicyRule {
        action: Some(action),
        ..PodFailurePolicyRule::default()
    }
}

fn on_exit_code(code: i32, action: Action) -> PodFailurePolicy {
    let codes = PodFailurePolicyOnExitCodesRequirement {
        operator: Some(PodFailurePolicyOnExitCodesOperator::In),
        values: vec![code],
        ..PodFailurePolicyOnExitCodesRequirement::default()
    };
    let rules = vec![PodFailurePolicyRule {
        on_exit_codes: Some(codes),
        ..rule(action)
    }];
    PodFailurePolicy { rules }
}

#[test]
fn an_exit_code_can_end_the_job_at_once() {
    let mut sim = Sim::new();
    let policy = on_exit_code(42, Action::FailJob);
    sim.create(
        job("sum")
            .image("exits:42")
            .with(|spec| spec.pod_failure_policy = Some(policy)),
    );
    sim.advance(60);
    assert_eq!(end(&sim), "Failed PodFailurePolicy, 0 + 1");
    let message = sim.get::<Job>("sum").end().unwrap().message.clone();
    assert!(
        message.ends_with("failed: container main exited with 42, matching rule 0 (FailJob)"),
        "{message}"
    );
}

#[test]
fn an_exit_code_can_fail_an_index_without_a_retry() {
    let mut sim = Sim::new();
    let policy = on_exit_code(1, Action::FailIndex);
    let job = job("sum").size(2, 2).indexed().image("exits:1@1").with(per_index);
    sim.create(job.with(|spec| spec.pod_failure_policy = Some(policy)));
    sim.advance(60);
    assert_eq!(end(&sim), "Failed FailedIndexes, 1 + 1");
    assert_eq!(sim.get::<Job>("sum").status.failed_indexes, "1");
}

#[test]
fn evictions_need_not_count() {
    let mut sim = Sim::new();
    let pattern = PodFailurePolicyOnPodConditionsPattern {
        r#type: "DisruptionTarget".into(),
        ..Default::default()
    };
    let rules = vec![PodFailurePolicyRule {
        on_pod_conditions: vec![pattern],
        ..rule(Action::Ignore)
    }];
    let policy = PodFailurePolicy { rules };
    sim.create(job("sum").with(|spec| {
        spec.pod_failure_policy = Some(policy);
        spec.backoff_limit = Some(0);
    }));
    for _ in 0..3 {
        sim.advance(60);
        let pod = active(&sim)[0].key();
        let options = DeleteOptions::default();
        sim.propose(Change::new(Verb::Evict { pod, options })).unwrap();
    }
    sim.advance(60);
    assert_eq!((end(&sim).as_str(), active(&sim).len()), ("runs, 0 + 0", 1));
}

#[test]
fn ignored_failures_of_an_index_are_counted_and_delay_its_next_pod() {
    let mut sim = Sim::new();
    let rule = PodFailurePolicyRule {
        action: Some(Action::Ignore),
        on_exit_codes: Some(PodFailurePolicyOnExitCodesRequirement {
            operator: Some(PodFailurePolicyOnExitCodesOperator::In),
            values: vec![1],
            ..Default::default()
        }),
        ..Default::default()
    };
    let job = job("sum").size(1, 1).indexed().image("exits:1").with(per_index);
    sim.create(job.with(|spec| spec.pod_failure_policy = Some(PodFailurePolicy { rules: vec![rule] })));
    sim.advance(60);
    assert_eq!(created(&sim), [0, 12, 34]);
    let last = sim
        .pods()
        .into_iter()
        .max_by_key(|pod| pod.metadata.creation_timestamp);
    let annotations = &last.unwrap().metadata.annotations;
    assert_eq!(annotations["batch.kubernetes.io/job-index-failure-count"], "0");
    assert_eq!(
        annotations["batch.kubernetes.io/job-index-ignored-failure-count"],
        "2"
    );
}

#[test]
fn a_success_policy_ends_the_job_before_all_indexes_are_done() {
    let mut sim = Sim::new();
    let rule = SuccessPolicyRule {
        succeeded_indexes: "1-3".into(),
        succeeded_count: Some(2),
    };
    let policy = SuccessPolicy { rules: vec![rule] };
    sim.create(
        job("sum")
            .size(5, 5)
            .indexed()
            .with(|spec| spec.success_policy = Some(policy)),
    );
    sim.advance(5);
    for index in [0, 3, 1] {
        assert_eq!(
            active(&sim).len(),
            5 - usize::from(index == 3) - 2 * usize::from(index == 1)
        );
        let pods = sim.pods().into_iter();
        let name = pods
            .map(|pod| pod.metadata.name.clone())
            .find(|name| name.starts_with(&format!("sum-{index}-")));
        sim.status::<Pod>(&name.unwrap(), |pod| {
            pod.status.phase = skep_api::PodPhase::Succeeded;
        });
        sim.settle();
    }
    sim.advance(5);
    assert_eq!(
        end(&sim),
        "Complete SuccessPolicy, 3 + 0",
        "pods that are left over do not fail"
    );
    assert_eq!(sim.pods().len(), 3);
}

#[test]
fn a_success_policy_that_the_last_index_meets_is_the_reason() {
    let mut sim = Sim::new();
    let rules = vec![SuccessPolicyRule {
        succeeded_count: Some(1),
        ..SuccessPolicyRule::default()
    }];
    sim.create(
        job("sum")
            .size(1, 1)
            .indexed()
            .with(|spec| spec.success_policy = Some(SuccessPolicy { rules })),
    );
    sim.advance(5);
    let name = sim.pods()[0].metadata.name.clone();
    sim.status::<Pod>(&name, |pod| pod.status.phase = skep_api::PodPhase::Succeeded);
    sim.advance(5);
    assert_eq!(
        sim.get::<skep_api::Job>("sum").end().unwrap().reason,
        "SuccessPolicy"
    );
}

#[test]
fn named_indexes_are_enough_for_success_although_others_have_not_started() {
    let mut sim = Sim::new();
    let rules = vec![SuccessPolicyRule {
        succeeded_indexes: "0".into(),
        succeeded_count: None,
    }];
    let job = job("sum").size(5, 1).indexed().image("exits:0");
    sim.create(job.with(|spec| spec.success_policy = Some(SuccessPolicy { rules })));
    sim.advance(60);
    assert_eq!(end(&sim), "Complete SuccessPolicy, 1 + 0");
    let status = sim.get::<Job>("sum").status;
    let interim = Condition::find(&status.conditions, "SuccessCriteriaMet").unwrap();
    assert_eq!(interim.reason, "SuccessPolicy");
}
