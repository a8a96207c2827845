//! Admission of rollout settings.

use expect_test::expect;
use serde_json::{Value, json};
use skep_api::{
    admit::{Validation, decode},
    rollout::{AUTO_ROLLBACK, AUTOSCALED, BLUE_GREEN, CANARY, MIN_HEALTHY_TIME, PROGRESS_DEADLINE},
};

fn workload(kind: &str, annotations: &Value) -> Value {
    json!({
        "apiVersion": "apps/v1", "kind": kind, "metadata": { "name": "web", "annotations": annotations },
        "spec": {
            "selector": { "matchLabels": { "app": "web" } },
            "template": { "spec": { "containers": [{ "name": "web", "image": "web:v1" }] } },
        },
    })
}

fn errors(document: Value) -> String {
    let errors = decode(document, Validation::Strict).expect_err("it should be refused");
    errors.iter().map(|error| format!("{error}\n")).collect()
}

fn refused(key: &str, value: &str) -> String {
    errors(workload("Deployment", &json!({ key: value })))
}

#[test]
fn misspelt_settings_are_refused_and_other_annotations_are_not() {
    let annotations = json!({
        "skep.io/autorollback": "true", "skep.io/canary-steps": "[]", "skep.io/auto-rollback": "yes",
        "skep.io/max-failed-pods": "-1", "skep.io/min-healthy-time": "soon", "skep.io/progress-deadline": "0",
        "skep.io/stack": "shop", "skep.io/blue-green": "false", "example.com/canary": "x",
    });
    expect![[r#"
        metadata.annotations[skep.io/auto-rollback]: `yes` is neither "true" nor "false"
        metadata.annotations[skep.io/autorollback]: is not a known setting; did you mean `skep.io/auto-rollback`?
        metadata.annotations[skep.io/canary-steps]: is not a known setting; did you mean `skep.io/canary`?
        metadata.annotations[skep.io/min-healthy-time]: `soon` is not a duration such as 30s, 5m or 1h30m
        metadata.annotations[skep.io/max-failed-pods]: `-1` is neither a number of pods nor a percentage up to 100%
        metadata.annotations[skep.io/progress-deadline]: 0s must be more than spec.minReadySeconds
    "#]].assert_eq(&errors(workload("StatefulSet", &annotations)));
}

#[test]
fn every_wrong_step_is_named_by_its_path() {
    let steps = r#"
- pods: 120%
- pods: 99999999999
- puase: 1m
- pause: 18446744073709551615
- {pods: 1, pause: 1m}
- http: {url: "http://web/", count: 0, interval: 10ms}
- http: {port: 70000, path: "/a\r\nHost: b", contians: ok}
- prometheus: {service: "http://metrics", query: up}
- prometheus: {service: metrics, min: 2, max: 1}
- job: smoke
"#;
    expect![[r#"
        metadata.annotations[skep.io/canary][0].pods: `120%` is neither a number of pods nor a percentage up to 100%
        metadata.annotations[skep.io/canary][1].pods: `99999999999` is neither a number of pods nor a percentage up to 100%
        metadata.annotations[skep.io/canary][2].puase: is not a known step; did you mean `pause`?
        metadata.annotations[skep.io/canary][3].pause: `18446744073709551615` is longer than the limit of 720h; `manual` waits for a person
        metadata.annotations[skep.io/canary][4]: should be a mapping with exactly one of pods, traffic, pause, http, prometheus, job
        metadata.annotations[skep.io/canary][5].http.url: is not a known field; write one of port, path, status, contains, count, interval, failureLimit
        metadata.annotations[skep.io/canary][5].http.count: 0 is not a whole number from 1 to 1000
        metadata.annotations[skep.io/canary][5].http.interval: must be at least 1s
        metadata.annotations[skep.io/canary][5].http.port: is missing
        metadata.annotations[skep.io/canary][6].http.contians: is not a known field; did you mean `contains`?
        metadata.annotations[skep.io/canary][6].http.path: "/a\r\nHost: b" is not a percent-encoded path such as /health: the request goes to the new pods
        metadata.annotations[skep.io/canary][6].http.port: 70000 is not a whole number from 1 to 65535
        metadata.annotations[skep.io/canary][7].prometheus: needs min, max or both: the values of the query that pass
        metadata.annotations[skep.io/canary][7].prometheus.service: `http://metrics` must consist of lower-case letters, digits, `-` and `.`, and each part between dots must start and end with a letter or digit
        metadata.annotations[skep.io/canary][8].prometheus: min is more than max: no value could pass
        metadata.annotations[skep.io/canary][8].prometheus.query: is missing
        metadata.annotations[skep.io/canary][9].job: should be a mapping with the fields cronJob
    "#]].assert_eq(&refused(CANARY, steps));
}

#[test]
fn lists_of_steps_that_make_no_sense_are_refused() {
    let many = "- pods: 1\n".repeat(51);
    let long = " ".repeat(20_000);
    let canaries = [
        "",
        "true",
        "[{pods: 1",
        "[{pause: 1m}]",
        "[{pods: 0}]",
        "[{pods: 50%}, {pods: 20%}]",
        &many,
        &long,
    ];
    let reported = canaries.map(|steps| refused(CANARY, steps)).concat()
        + &refused(BLUE_GREEN, "{keepold: 1m, before: [{pods: 1}]}");
    expect![[r#"
        metadata.annotations[skep.io/canary]: should be one YAML document
        metadata.annotations[skep.io/canary]: should be a list of at most 50 steps
        metadata.annotations[skep.io/canary]: is not YAML: line 1, column 2: unclosed bracket '{'
        metadata.annotations[skep.io/canary]: has to begin with the size of the canary, such as `- pods: 1`
        metadata.annotations[skep.io/canary][0].pods: 0 must be more than 0: a step states all new pods, not the additional ones
        metadata.annotations[skep.io/canary][1].pods: 20% must be more than 50%: a step states all new pods, not the additional ones
        metadata.annotations[skep.io/canary]: should be a list of at most 50 steps
        metadata.annotations[skep.io/canary]: is 20000 bytes long, 16384 are allowed
        metadata.annotations[skep.io/blue-green].keepold: is not a known field; did you mean `keepOld`?
        metadata.annotations[skep.io/blue-green].before[0].pods: is a canary step: blue/green starts all new pods at once
    "#]].assert_eq(&reported);
}

#[test]
fn a_setting_that_the_workload_cannot_have_is_refused() {
    let canary = |kind, field: &str, strategy| {
        let mut document = workload(kind, &json!({ CANARY: "- pods: 1" }));
        document["spec"][field] = strategy;
        document
    };
    let mut misplaced = workload("Deployment", &json!({}));
    misplaced["spec"]["template"]["metadata"]["annotations"][AUTO_ROLLBACK] = "true".into();
    let documents = [
        workload("StatefulSet", &json!({ BLUE_GREEN: "true" })),
        workload("DaemonSet", &json!({ BLUE_GREEN: "true", AUTOSCALED: "true" })),
        workload("Deployment", &json!({ BLUE_GREEN: "true", CANARY: "- pods: 1" })),
        workload(
            "Deployment",
            &json!({ PROGRESS_DEADLINE: "1m", MIN_HEALTHY_TIME: "1h" }),
        ),
        canary("Deployment", "strategy", json!({ "type": "Recreate" })),
        canary("DaemonSet", "updateStrategy", json!({ "type": "OnDelete" })),
        canary(
            "StatefulSet",
            "updateStrategy",
            json!({ "rollingUpdate": { "partition": 1 } }),
        ),
        misplaced,
    ];
    expect![[r#"
        metadata.annotations[skep.io/blue-green]: is for deployments: a stateful set never has two pods of one name; use skep.io/canary
        metadata.annotations[skep.io/autoscaled]: is for workloads with replicas: a daemon set has one pod a node
        metadata.annotations[skep.io/blue-green]: is for deployments: a daemon set has one pod a node; use skep.io/canary, or maxSurge
        metadata.annotations[skep.io/blue-green]: cannot be combined with skep.io/canary: remove one of them
        metadata.annotations[skep.io/progress-deadline]: is for stateful sets and daemon sets: write spec.progressDeadlineSeconds
        metadata.annotations[skep.io/min-healthy-time]: must be less than the progress deadline, 10m
        metadata.annotations[skep.io/canary]: needs the strategy RollingUpdate: with Recreate old and new pods never run side by side
        metadata.annotations[skep.io/canary]: needs the update strategy RollingUpdate: with OnDelete nothing rolls
        metadata.annotations[skep.io/canary]: cannot be combined with a partition: remove spec.updateStrategy.rollingUpdate.partition
        spec.template.metadata.annotations[skep.io/auto-rollback]: has no effect on pods: move it to metadata.annotations of the workload
    "#]].assert_eq(&documents.map(errors).concat());
}
