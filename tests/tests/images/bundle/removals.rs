//! The objects that `skep app rm` deletes, and those that it keeps.

use super::applications::{CLAIM, map, site};

#[test]
fn a_sync_runs_no_expired_job_again_and_a_removal_leaves_a_foreign_account() {
    let (_cluster, workstation) = site();
    let job = "---\n{apiVersion: batch/v1, kind: Job, metadata: {name: migrate}, \
        spec: {ttlSecondsAfterFinished: 0, template: {spec: {restartPolicy: Never, containers: [{name: main, image: absent}]}}}}\n";
    workstation.bundle("shop-1", &(map("a", "1") + job), "");
    workstation.ok("skep bundle install shop-1.bundle --wait=false; skep delete job/migrate configmap/a; skep app sync shop");
    workstation.has_maps("a=1");
    workstation.refuses("skep get job migrate", "not found");
    workstation.ok(
        "skep create serviceaccount skep-app-shop; skep app rm shop; skep get serviceaccount skep-app-shop",
    );
}

#[test]
fn a_reader_sees_the_status_of_a_chart_that_a_refused_removal_has_not_changed() {
    let (_cluster, workstation) = site();
    workstation.chart("store", "1.0.0", &(map("a", "1") + CLAIM));
    workstation
        .ok("skep chart install store store; skep user add reader --role view -n default --file reader");
    workstation.refuses("skep app rm store --dry-run", "nothing was removed");
    workstation.refuses("skep app rm store", "--delete-claims deletes it");
    assert!(!workstation.ok("skep app status store").contains("dropped"));
    workstation.prints("SKEP_CONFIG=reader skep app status store", &["Healthy"]);
    workstation.prints(
        "skep app rm store --delete-claims --dry-run",
        &[
            "- release store in default is deleted",
            "- configmap/a",
            "- persistentvolumeclaim/data",
        ],
    );
}

#[test]
fn a_removal_takes_its_account_out_of_a_binding_that_has_other_subjects_too() {
    let (_cluster, workstation) = site();
    workstation.bundle("shop-1", &map("a", "1"), "");
    let binding = "clusterrolebinding/skep-app:default:shop";
    let other = r#"{"kind": "User", "name": "auditor"}"#;
    workstation.ok(&format!(
        r#"skep app add shop --folder $PWD --key $(dirname $SKEP_CONFIG)/bundle.pub --cluster-admin
        skep patch {binding} --type json -p '[{{"op": "add", "path": "/subjects/-", "value": {other}}}]'"#
    ));
    workstation.prints(
        "skep app rm shop",
        &["stays for the subjects that somebody has added"],
    );
    let subjects = workstation.ok(&format!("skep get {binding} -o jsonpath='{{.subjects[*].name}}'"));
    assert_eq!(subjects.trim(), "auditor");
    workstation.refuses("skep get serviceaccount skep-app-shop", "not found");
}
