//! The findings about workloads and pods.

use serde_json::{Value, json};
use skep_api::{CronJob, Deployment, Job, Namespace, Object, Pod, StatefulSet};
use skep_observe_verdict::findings;
use skep_state::State;
use skep_test_kit::{at, job, pod};

use crate::{all_heard, ids, judge, lines, object};

#[test]
fn a_container_needs_attention_between_its_crashes_until_it_has_outlived_them() {
    let findings = |restarts: i32, code: i32, seconds| {
        let container = json!({
            "name": "db", "ready": true, "restartCount": restarts,
            "state": { "running": { "startedAt": at(100) } },
            "lastState": { "terminated": { "exitCode": code, "startedAt": at(0), "finishedAt": at(60) } },
        });
        let status = json!({ "conditions": [{ "type": "Ready", "status": "True" }], "containerStatuses": [container] });
        judge([object::<Pod>("shop", json!({ "status": status }))], seconds)
    };
    assert_eq!(
        findings(3, 1, 219)[0].problem,
        "Pod default/shop: container db runs again, but keeps crashing: exited with code 1"
    );
    for (restarts, code, seconds) in [(3, 1, 220), (2, 1, 110), (3, 255, 110), (3, 0, 110)] {
        assert_eq!(findings(restarts, code, seconds), []);
    }
}

#[test]
fn the_pods_of_any_owner_have_to_get_ready_and_make_one_finding() {
    let owner = job("import").uid("import").build();
    let objects = || {
        let unready = |name| pod(name).node("a").running().owned_by(&owner).object();
        [
            owner.clone().into(),
            unready("import-1"),
            unready("import-2"),
            pod("done").succeeded().object(),
        ]
    };
    assert_eq!(judge(objects(), 180), []);
    assert_eq!(ids(&judge(objects(), 181)), ["PodNotReady job/default/import"]);
}

#[test]
fn a_pod_that_has_been_ready_gets_less_time_and_a_gated_one_any() {
    let condition =
        |name, status, seconds| json!({ "type": name, "status": status, "lastTransitionTime": at(seconds) });
    let conditions = [
        condition("Initialized", "True", 0),
        condition("Ready", "False", 50),
    ];
    let fallen = || {
        object::<Pod>(
            "db",
            json!({ "status": { "phase": "Running", "conditions": conditions } }),
        )
    };
    assert_eq!(judge([fallen()], 70), []);
    assert_eq!(ids(&judge([fallen()], 71)), ["PodNotReady pod/default/db"]);
    let gated = object::<Pod>(
        "queued",
        json!({ "spec": { "schedulingGates": [{ "name": "example.com/quota" }] } }),
    );
    assert_eq!(judge([gated], 9000), []);
}

#[test]
fn a_rollout_is_starting_until_it_has_served_or_stands_still_for_five_minutes() {
    let code = |available: i32, reason: &str, seconds| {
        let progressing =
            json!({ "type": "Progressing", "status": "True", "reason": reason, "lastUpdateTime": at(1000) });
        let status = json!({
            "observedGeneration": 1, "replicas": 2, "updatedReplicas": 2, "availableReplicas": available, "conditions": [progressing],
        });
        let web = object::<Deployment>("web", json!({ "spec": { "replicas": 2 }, "status": status }));
        judge([web], seconds).remove(0).code
    };
    assert_eq!(code(0, "ReplicaSetUpdated", 1299), "WorkloadStarting");
    assert_eq!(code(0, "ReplicaSetUpdated", 1300), "WorkloadDown");
    assert_eq!(code(0, "NewReplicaSetAvailable", 10), "WorkloadDown");
    assert_eq!(code(1, "NewReplicaSetAvailable", 10), "WorkloadDegraded");
}

#[test]
fn an_evicted_pod_is_explained_by_its_eviction() {
    let mut evicted = pod("web").failed(137).build();
    (evicted.status.reason, evicted.status.message) =
        ("Evicted".into(), "The node was low on memory. ".into());
    assert_eq!(
        skep_observe_verdict::pod_obstacle(&evicted, at(0)),
        "evicted: The node was low on memory."
    );
}

fn hourly(spec: &Value, status: &Value) -> Object {
    let mut document = json!({ "spec": spec, "status": status });
    document["spec"]["schedule"] = json!("@every 1h");
    object::<CronJob>("report", document)
}

#[test]
fn a_cron_job_has_to_run_when_it_is_due() {
    let late = |spec: Value, status: Value, seconds| lines(&judge([hourly(&spec, &status)], seconds));
    assert_eq!(late(json!({}), json!({}), 3900), "");
    assert_eq!(
        late(json!({}), json!({}), 4200),
        "CronJobOverdue: CronJob default/report: a run is 10m overdue\n"
    );
    assert_eq!(late(json!({}), json!({ "lastScheduleTime": at(3600) }), 4200), "");
    assert_eq!(late(json!({ "suspend": true }), json!({}), 99_000), "");
    let running = json!({ "active": [{ "name": "report-1" }] });
    assert_eq!(late(json!({}), running.clone(), 80_000), "");
    assert_ne!(late(json!({}), running, 99_000), "");
}

#[test]
fn a_failed_job_of_a_cron_job_counts_until_a_later_one_has_succeeded() {
    let found = |status: Value| {
        let cron = hourly(&json!({}), &status);
        let owner = json!({ "apiVersion": "batch/v1", "kind": "CronJob", "name": "report", "uid": cron.meta().uid, "controller": true });
        let failed = json!({ "conditions": [{ "type": "Failed", "status": "True" }] });
        let job = object::<Job>(
            "report-1",
            json!({ "metadata": { "ownerReferences": [owner] }, "status": failed }),
        );
        ids(&judge([cron, job], 100))
    };
    assert_eq!(found(json!({})), ["CronJobFailing cronjob/default/report"]);
    assert!(found(json!({ "lastSuccessfulTime": at(50) })).is_empty());
}

#[test]
fn a_new_workload_that_cannot_get_its_image_is_down_and_not_starting() {
    let found = |reason: &str| {
        let web = object::<Deployment>("web", json!({ "spec": { "replicas": 1 } }));
        let owner = json!({ "apiVersion": "apps/v1", "kind": "Deployment", "name": "web", "uid": web.meta().uid, "controller": true });
        let container = json!({ "name": "web", "state": { "waiting": { "reason": reason } } });
        let pod = json!({ "metadata": { "ownerReferences": [owner] }, "status": { "containerStatuses": [container] } });
        ids(&judge([web, object::<Pod>("web-1", pod)], 10)).concat()
    };
    assert_eq!(
        found("ContainerCreating"),
        "WorkloadStarting deployment/default/web"
    );
    for reason in ["ErrImagePull", "ImagePullBackOff"] {
        assert_eq!(found(reason), "WorkloadDown deployment/default/web");
    }
}

#[test]
fn a_new_workload_whose_pod_has_passed_its_health_check_is_down_when_it_fails_it() {
    let found = |started, unready| {
        let db = object::<StatefulSet>("db", json!({ "spec": { "replicas": 1 } }));
        let owner = json!({ "apiVersion": "apps/v1", "kind": "StatefulSet", "name": "db", "uid": db.meta().uid, "controller": true });
        let status = json!({
            "phase": "Running",
            "containerStatuses": [{ "name": "db", "state": { "running": { "startedAt": at(started) } } }],
            "conditions": [
                { "type": "Initialized", "status": "True", "lastTransitionTime": at(2) },
                { "type": "Ready", "status": "False", "lastTransitionTime": at(unready) },
            ],
        });
        let pod = json!({ "metadata": { "ownerReferences": [owner] }, "status": status });
        lines(&judge([db, object::<Pod>("db-0", pod)], 60))
    };
    let problem = "StatefulSet default/db: 0 of 1 pods are available; db-0";
    assert_eq!(
        found(1, 2),
        format!("WorkloadStarting: {problem}: waiting for its health check\n")
    );
    assert_eq!(
        found(1, 45),
        format!("WorkloadDown: {problem}: unhealthy: it fails its health check\n")
    );
    // After a restart.
    assert_eq!(
        found(50, 45),
        format!("WorkloadDown: {problem}: waiting for its health check\n")
    );
}

#[test]
fn a_service_of_a_stack_is_named_as_its_file_names_it() {
    let labelled = |stack| {
        let labels = json!({ (skep_api::stack::STACK): stack, (skep_api::stack::SERVICE): "db" });
        let mut db = pod("db").node("a").running().build();
        db.metadata.labels = serde_json::from_value(labels).unwrap();
        judge([db.into()], 181).remove(0)
    };
    let finding = labelled("default");
    assert_eq!(
        finding.problem,
        "service db of stack default: waiting for its health check"
    );
    assert_eq!(
        finding.remedy,
        "skep stack ps default; skep stack logs default db"
    );
    assert_eq!(labelled("another").remedy, "skep describe pod db -n default");
}

#[test]
fn a_namespace_that_does_not_go_says_what_holds_it() {
    let deleted = |conditions: Value, seconds| {
        let document = json!({ "metadata": { "deletionTimestamp": at(0), "finalizers": ["a.example/b"] }, "status": { "conditions": conditions } });
        let state = State::from_objects(1, [object::<Namespace>("attic", document)]);
        lines(&findings(&state, &all_heard(&state), at(seconds)))
    };
    assert_eq!(deleted(json!([]), 900), "");
    assert_eq!(
        deleted(json!([]), 1200),
        "NamespaceNotDeleted: Namespace attic was deleted 20m ago: it has the finalizers a.example/b\n"
    );
    let held = json!([{ "type": "NamespaceExtensionContentDeleted", "status": "False", "message": "some toys remain" }]);
    assert!(deleted(held, 1200).ends_with("ago: some toys remain\n"));
}
