//! The plans of applications: waves, hooks, Jobs and pruning.

use expect_test::expect;
use serde_json::{Value, json};
use skep_api::Kind;
use skep_deploy_plan::{Action, Options, Plan, Record, Reuse};

use crate::model::{Cluster, items, object, workload};

const SHOP: Record<'_> = Record::Application("shop");

fn new_release() -> Options {
    Options {
        is_new: true,
        waits: true,
        ..Options::default()
    }
}

fn annotated(mut object: Value, key: &str, value: &str) -> Value {
    object["metadata"]["annotations"][format!("argocd.argoproj.io/{key}")] = value.into();
    object
}

/// A line for each step, from the plan's JSON.
fn steps(plan: &Plan) -> String {
    let report = serde_json::to_value(plan.report()).unwrap();
    let line = |step: &Value| {
        format!(
            "{} {} restarts {} on {}\n",
            step["action"], step["subject"], step["restarts"], step["data"]
        )
    };
    String::from_iter(report["steps"].as_array().unwrap().iter().map(line)).replace('"', "")
}

#[test]
fn hooks_predecessors_writes_waits_and_deletions_have_their_order() {
    let cluster = Cluster::of(&items([
        workload(Kind::Deployment, "old", "a", "rows"),
        workload(Kind::Deployment, "banner", "a", ""),
        workload(Kind::Deployment, "web", "a", ""),
        object(Kind::NetworkPolicy, "closed", json!({})),
        object(Kind::PersistentVolumeClaim, "archive", json!({})),
    ]));
    let wanted = items([
        workload(Kind::Deployment, "db", "a", "rows"),
        annotated(workload(Kind::Deployment, "web", "b", ""), "sync-wave", "1"),
        annotated(workload(Kind::Job, "migrate", "a", "rows"), "hook", "PreSync"),
        annotated(workload(Kind::Job, "page", "a", ""), "hook", "SyncFail"),
    ]);
    let plan = cluster.plan(SHOP, &wanted, &new_release()).unwrap();
    expect![[r#"
        run job.batch/migrate in shop restarts [] on [volume rows]
        wait PreSync wave 0 restarts [] on []
        stop deployment/old in shop restarts [old] on [volume rows]
        create deployment.apps/db in shop restarts [] on [volume rows]
        wait wave 0 restarts [] on []
        change deployment.apps/web in shop restarts [web] on []
        delete networkpolicy/closed in shop restarts [] on []
        wait deployment.apps/db in shop restarts [] on []
        wait deployment.apps/web in shop restarts [] on []
        delete deployment/banner in shop restarts [banner] on []
        keep persistentvolumeclaim/archive in shop restarts [] on []
        run job.batch/page in shop restarts [] on []
    "#]]
    .assert_eq(&steps(&plan));
    expect![[r#"
        PreSync wave 0: job/migrate in shop
        wave 1: deployment/web in shop
        SyncFail wave 0: job/page in shop
        + job.batch/migrate in shop is created
        + deployment.apps/db in shop is created
        ~ deployment.apps/web in shop is changed

        Dropped since the last release of shop:
        - deployment/old in shop is deleted, before the release is applied
        - networkpolicy/closed in shop is deleted
        - deployment/banner in shop is deleted
        = persistentvolumeclaim/archive in shop is dropped, and kept: --delete-claims deletes it, with its data
    "#]].assert_eq(&plan.text());
}

#[test]
fn a_job_runs_again_only_if_its_manifest_has_changed_or_it_has_failed() {
    let seed = |image| items([workload(Kind::Job, "seed", image, "")]);
    let runs = |cluster: &Cluster, image, reuse| {
        let options = Options {
            reuse,
            ..new_release()
        };
        let plan = cluster.plan(SHOP, &seed(image), &options).unwrap();
        plan.changes().any(|step| step.action == Action::Run)
    };
    let mut cluster = Cluster::of(&seed("a"));
    assert!(!runs(&cluster, "a", Reuse::None) && runs(&cluster, "b", Reuse::None));

    // A policy has rewritten its image, and is gone now.
    cluster.edit(Kind::Job, "seed", |job| {
        job["spec"]["template"]["spec"]["containers"][0]["image"] = "mirror/a".into();
    });
    assert!(!runs(&cluster, "a", Reuse::None) && !runs(&cluster, "a", Reuse::Repeat));

    cluster.edit(Kind::Job, "seed", |job| {
        job["status"]["conditions"][0]["type"] = "Failed".into();
    });
    assert!(runs(&cluster, "a", Reuse::Repeat));
}

#[test]
fn the_json_of_a_plan_has_no_content_of_a_secret() {
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "db", "namespace": "shop"}, "stringData": {"password": "hush"}});
    let plan = Cluster::default()
        .plan(SHOP, &items([secret]), &new_release())
        .unwrap();
    let json = serde_json::to_string(&plan.report()).unwrap();
    assert!(json.contains("secret/db") && !json.contains("hush"), "{json}");
}
