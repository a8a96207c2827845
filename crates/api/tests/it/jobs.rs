//! Admission of jobs and cron jobs: defaults, and what is refused.

use expect_test::{Expect, expect};
use serde_json::{Value, json};
use skep_api::{
    Condition, ConditionStatus, Job, Object, Time,
    admit::{Decoded, Validation, decode},
    validate,
};

fn template() -> Value {
    json!({ "spec": { "restartPolicy": "Never", "containers": [{ "name": "main", "image": "sum:1" }] } })
}

/// A job with these fields in its spec.
fn job(spec: &Value) -> Value {
    let mut job = json!({
        "apiVersion": "batch/v1", "kind": "Job", "metadata": { "name": "sum" }, "spec": { "template": template() },
    });
    for (name, value) in spec.as_object().expect("fields") {
        job["spec"][name] = value.clone();
    }
    job
}

fn cron_job(spec: &Value) -> Value {
    let mut cron_job = json!({
        "apiVersion": "batch/v1", "kind": "CronJob", "metadata": { "name": "sum" },
        "spec": { "schedule": "@daily", "jobTemplate": { "spec": { "template": template() } } },
    });
    for (name, value) in spec.as_object().expect("fields") {
        cron_job["spec"][name] = value.clone();
    }
    cron_job
}

fn admitted(document: Value) -> Job {
    match decode(document, Validation::Strict) {
        Ok(Decoded {
            object: Object::Job(job),
            ..
        }) => *job,
        other => panic!("{other:?}"),
    }
}

fn check(document: Value, expected: &Expect) {
    let errors = decode(document, Validation::Strict).expect_err("it is refused");
    let errors: Vec<String> = errors.iter().map(ToString::to_string).collect();
    expected.assert_eq(&errors.join("\n"));
}

#[test]
fn a_job_runs_one_pod_unless_it_specifies_more() {
    let numbers = |spec: Value| {
        let spec = admitted(job(&spec)).spec;
        (spec.parallelism, spec.completions, spec.backoff_limit)
    };
    assert_eq!(numbers(json!({})), (Some(1), Some(1), Some(6)));
    assert_eq!(numbers(json!({ "completions": 5 })), (Some(1), Some(5), Some(6)));
    assert_eq!(numbers(json!({ "parallelism": 3 })), (Some(3), None, Some(6)));
    let per_index = json!({ "completions": 5, "completionMode": "Indexed", "backoffLimitPerIndex": 1 });
    assert_eq!(numbers(per_index), (Some(1), Some(5), Some(i32::MAX)));
}

#[test]
fn job_fields_generated_by_kubernetes_are_left_out() {
    let mut exported = job(&json!({
        "selector": { "matchLabels": { "batch.kubernetes.io/controller-uid": "1" } },
        "managedBy": "kubernetes.io/job-controller",
    }));
    exported["spec"]["template"]["metadata"] = json!({
        "labels": { "app": "sum", "job-name": "sum", "batch.kubernetes.io/controller-uid": "1" },
    });
    let spec = admitted(exported).spec;
    assert!(spec.selector.is_empty());
    assert_eq!(
        spec.template.metadata.labels.into_iter().collect::<Vec<_>>(),
        [("app".into(), "sum".into())]
    );
}

#[test]
fn a_job_that_could_not_work_is_refused() {
    let mut forever = job(&json!({ "parallelism": -1 }));
    forever["spec"]["template"]["spec"]["restartPolicy"] = Value::Null;
    check(
        forever,
        &expect![[r#"
            spec.parallelism: -1 is below 0
            spec.template.spec.restartPolicy: must be Never or OnFailure: the pods of a job come to an end"#]],
    );
    check(
        job(&json!({
            "parallelism": 1, "completionMode": "Indexed", "maxFailedIndexes": 1, "selector": { "matchLabels": { "a": "b" } },
        })),
        &expect![[r#"
            spec.backoffLimitPerIndex: is missing; maxFailedIndexes needs it
            spec.completions: is missing; an Indexed job needs the number of its indexes
            spec.selector: must be left out, as every job finds its own pods; manualSelector: true uses it all the same"#]],
    );
}

#[test]
fn the_host_name_of_the_last_index_has_to_fit() {
    let mut long = job(&json!({ "completions": 1000, "completionMode": "Indexed" }));
    long["metadata"]["name"] = "x".repeat(60).into();
    check(
        long,
        &expect![
            "metadata.name: makes the host name `xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx-999` of the last index, which is 64 characters long, 63 are allowed"
        ],
    );
}

#[test]
fn a_pod_failure_policy_is_checked_rule_by_rule() {
    let rules = json!([
        { "action": "FailIndex", "onExitCodes": { "containerName": "other", "operator": "In", "values": [0, 3, 3] } },
        { "onPodConditions": [{ "type": "" }] },
        { "action": "Ignore" },
    ]);
    check(
        job(
            &json!({ "podFailurePolicy": { "rules": rules }, "podReplacementPolicy": "TerminatingOrFailed" }),
        ),
        &expect![[r#"
            spec.podReplacementPolicy: must be Failed where podFailurePolicy is set: a rule looks at how a pod has ended
            spec.podFailurePolicy.rules[0].action: may be FailIndex only where backoffLimitPerIndex is set
            spec.podFailurePolicy.rules[0].onExitCodes.containerName: the template has no container `other`
            spec.podFailurePolicy.rules[0].onExitCodes.values[0]: 0 means success and never matches
            spec.podFailurePolicy.rules[0].onExitCodes.values[2]: `3` appears more than once
            spec.podFailurePolicy.rules[1].action: is missing; write FailJob, FailIndex, Ignore or Count
            spec.podFailurePolicy.rules[1].onPodConditions[0].type: is missing
            spec.podFailurePolicy.rules[2]: needs onExitCodes or onPodConditions"#]],
    );
}

#[test]
fn a_success_policy_is_checked_rule_by_rule() {
    let rules =
        json!([{ "succeededIndexes": "2-9" }, { "succeededIndexes": "2,1" }, { "succeededCount": 9 }, {}]);
    check(
        job(&json!({ "completions": 5, "completionMode": "Indexed", "successPolicy": { "rules": rules } })),
        &expect![[r#"
            spec.successPolicy.rules[0].succeededIndexes: `2-9` goes beyond the last index, 4
            spec.successPolicy.rules[1].succeededIndexes: `2,1` must list indexes from 0 in ascending order, such as 1,3-5,7
            spec.successPolicy.rules[2].succeededCount: 9 is not between 0 and 5
            spec.successPolicy.rules[3]: needs succeededIndexes, succeededCount, or both"#]],
    );
}

#[test]
fn a_job_stays_as_it_is_but_for_its_pace() {
    let old = admitted(job(&json!({ "completions": 3 })));
    let changed = |spec: Value| {
        let mut new = admitted(job(&spec));
        new.metadata = old.metadata.clone();
        let errors = validate::update(&old.clone().into(), &new.into());
        errors.into_iter().map(|error| error.field).collect::<Vec<_>>()
    };
    assert_eq!(
        changed(json!({ "completions": 3, "parallelism": 2, "suspend": true })),
        [""; 0]
    );
    assert_eq!(changed(json!({ "completions": 4 })), ["spec.completions"]);
    let mut other = template();
    other["spec"]["nodeSelector"] = json!({ "disk": "fast" });
    assert_eq!(
        changed(json!({ "completions": 3, "template": other })),
        ["spec.template"]
    );
}

#[test]
fn a_suspended_job_without_pods_may_get_another_placement_and_resources() {
    let mut old = admitted(job(&json!({ "suspend": true })));
    let mut new = old.clone();
    new.spec
        .template
        .spec
        .node_selector
        .insert("disk".into(), "fast".into());
    let requests = &mut new.spec.template.spec.containers[0].resources.requests;
    requests.insert("cpu".into(), "2".parse().unwrap());
    let errors = |old: &Job| validate::update(&old.clone().into(), &new.clone().into()).len();
    assert_eq!(errors(&old), 0);
    old.status.start_time = Some(Time::from_secs(0));
    assert_eq!(errors(&old), 1);
    old.status.conditions = vec![Condition::new("Suspended", ConditionStatus::True, "", "")];
    assert_eq!(errors(&old), 0);
    old.status.active = 1;
    assert_eq!(errors(&old), 1);
}

#[test]
fn the_end_of_a_job_is_one_of_two_conditions() {
    let mut job = admitted(job(&json!({})));
    assert_eq!(job.end(), None);
    let condition = |name| Condition::new(name, ConditionStatus::True, "", "");
    job.status.conditions = vec![condition("SuccessCriteriaMet"), condition(Job::COMPLETE)];
    assert_eq!(job.end().map(|end| end.r#type.as_str()), Some(Job::COMPLETE));
}

#[test]
fn a_cron_job_needs_a_schedule_that_comes_to_pass() {
    let mut document = cron_job(&json!({ "schedule": "0 25 * * *", "startingDeadlineSeconds": -1 }));
    document["metadata"]["name"] = "x".repeat(53).into();
    check(
        document,
        &expect![[r#"
            metadata.name: is 53 characters long, 52 are allowed, as jobs append the time to it
            spec.schedule: `0 25 * * *` has the hour `25`, which is not between 0 and 23
            spec.startingDeadlineSeconds: -1 is below 0"#]],
    );
    check(
        cron_job(&json!({ "timeZone": "Europe/Berln" })),
        &expect!["spec.timeZone: `Europe/Berln` is not known; did you mean `Europe/Berlin`?"],
    );
    check(
        cron_job(&json!({ "schedule": "", "jobTemplate": { "spec": {} } })),
        &expect![[r#"
            spec.schedule: is missing; write for example `30 4 * * *` or `@daily`
            spec.jobTemplate.spec.template.spec.restartPolicy: must be Never or OnFailure: the pods of a job come to an end
            spec.jobTemplate.spec.template.spec.containers: is missing; a pod needs at least one container"#]],
    );
}
