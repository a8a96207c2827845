//! The stages of rollouts have kubectl's words.

use expect_test::expect;
use skep_api::{
    Condition, ConditionStatus, Resource,
    rollout::{RolloutPhase, RolloutStatus, Stage},
};
use skep_test_kit::{daemon_set, deployment, pod, stateful_set};

fn shown(workload: impl Resource) -> String {
    match Stage::of(&workload.into_object()) {
        Some(Stage::Waiting(text)) => format!("… {text}"),
        Some(Stage::Finished(text)) => format!("✓ {text}"),
        Some(Stage::Failed(text)) => format!("✗ {text}"),
        Some(Stage::Manual) => format!("✗ {}", Stage::MANUAL),
        None => "none".to_owned(),
    }
}

#[test]
fn each_stage_of_a_deployment_has_kubectls_words() {
    let seen = |generation, updated, total, available| {
        let mut web = deployment("web", 3).build();
        let status = &mut web.status;
        status.observed_generation = generation;
        (
            status.updated_replicas,
            status.replicas,
            status.available_replicas,
        ) = (updated, total, available);
        shown(web) + "\n"
    };
    expect![[r#"
        … Waiting for deployment spec update to be observed...
        … Waiting for deployment "web" rollout to finish: 1 out of 3 new replicas have been updated...
        … Waiting for deployment "web" rollout to finish: 2 old replicas are pending termination...
        … Waiting for deployment "web" rollout to finish: 2 of 3 updated replicas are available...
        ✓ deployment "web" successfully rolled out
    "#]]
    .assert_eq(
        &[
            seen(0, 3, 3, 3),
            seen(1, 1, 4, 3),
            seen(1, 3, 5, 3),
            seen(1, 3, 3, 2),
            seen(1, 3, 3, 3),
        ]
        .concat(),
    );
}

#[test]
fn a_rollout_without_progress_has_failed() {
    let mut web = deployment("web", 3).build();
    web.status.observed_generation = 1;
    let stuck = Condition::new(
        "Progressing",
        ConditionStatus::False,
        "ProgressDeadlineExceeded",
        "",
    );
    web.status.conditions.push(stuck);
    assert_eq!(shown(web), "✗ deployment \"web\" exceeded its progress deadline");
}

#[test]
fn a_failure_counts_only_for_the_current_spec() {
    let seen = |observed_generation| {
        let mut web = deployment("web", 1).build();
        web.status.observed_generation = observed_generation;
        web.status.rollout = Some(RolloutStatus {
            phase: RolloutPhase::Failed,
            message: "a pod crashed".to_owned(),
            ..RolloutStatus::default()
        });
        shown(web)
    };
    assert_eq!(
        seen(1),
        "✗ the rollout of deployment \"web\" has failed: a pod crashed"
    );
    assert!(seen(0).starts_with('…'));
}

#[test]
fn a_pod_has_no_rollout() {
    assert_eq!(shown(pod("web").build()), "none");
}

#[test]
fn each_stage_of_a_stateful_set_has_kubectls_words() {
    let seen = |partition: i32, generation, available, updated, current: &str| {
        let mut web = stateful_set("web", 3).rolling(partition, 1).build();
        let status = &mut web.status;
        (status.observed_generation, status.available_replicas) = (generation, available);
        status.updated_replicas = updated;
        (status.current_revision, status.update_revision) = (current.to_owned(), "web-2".to_owned());
        shown(web) + "\n"
    };
    let stages = [
        seen(0, 0, 3, 3, "web-1"),
        seen(0, 1, 2, 0, "web-1"),
        seen(0, 1, 3, 1, "web-1"),
        seen(0, 1, 3, 3, "web-2"),
        seen(1, 1, 3, 1, "web-1"),
        seen(1, 1, 3, 2, "web-1"),
        shown(stateful_set("web", 1).on_delete().build()),
    ];
    expect![[r"
            … Waiting for statefulset spec update to be observed...
            … Waiting for 1 pods to be ready...
            … waiting for statefulset rolling update to complete 1 pods at revision web-2...
            ✓ statefulset rolling update complete 3 pods at revision web-2...
            … Waiting for partitioned roll out to finish: 1 out of 2 new pods have been updated...
            ✓ partitioned roll out complete: 2 new pods have been updated...
            ✗ rollout status is only available for RollingUpdate strategy type"]]
    .assert_eq(&stages.concat());
}

#[test]
fn each_stage_of_a_daemon_set_has_kubectls_words() {
    let seen = |generation, updated, available| {
        let mut log = daemon_set("log").build();
        let status = &mut log.status;
        (status.observed_generation, status.desired_number_scheduled) = (generation, 3);
        (status.updated_number_scheduled, status.number_available) = (updated, available);
        shown(log) + "\n"
    };
    expect![[r#"
            … Waiting for daemon set spec update to be observed...
            … Waiting for daemon set "log" rollout to finish: 1 out of 3 new pods have been updated...
            … Waiting for daemon set "log" rollout to finish: 2 of 3 updated pods are available...
            ✓ daemon set "log" successfully rolled out
        "#]]
    .assert_eq(&[seen(0, 3, 3), seen(1, 1, 3), seen(1, 3, 2), seen(1, 3, 3)].concat());
}
