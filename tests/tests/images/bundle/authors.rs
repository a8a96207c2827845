//! An administrator's commands on the records in a namespace where `ann` has the role `edit`.

use serde_json::{Value, json};
use skep_tests::ControlPlane;

use super::{
    Workstation,
    applications::{map, site},
};

const ASKS: &str = "--trust-record";

const QUOTA: &str =
    "---\n{apiVersion: v1, kind: ResourceQuota, metadata: {name: all}, spec: {hard: {pods: '1'}}}\n";

fn team() -> (ControlPlane, Workstation) {
    let (cluster, workstation) = site();
    workstation.ok(
        "skep create namespace team; skep create namespace bank; skep create secret generic pin -n bank --from-literal=pin=4711; \
         skep user add ann --role edit -n team --file ann",
    );
    (cluster, workstation)
}

fn binding(namespace: &str) -> Value {
    json!({
        "apiVersion": "rbac.authorization.k8s.io/v1",
        "kind": "RoleBinding",
        "metadata": {"name": "ann", "namespace": namespace},
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "admin"},
        "subjects": [{"kind": "User", "name": "ann"}],
    })
}

impl Workstation {
    fn install_as_ann(&self, bundle: &str) {
        self.ok(&format!(
            "key=$(dirname $SKEP_CONFIG)/bundle.pub; SKEP_CONFIG=ann skep bundle install {bundle}.bundle -n team --key $key"
        ));
    }

    /// Has ann change the JSON in a record: skep's has it in `part`, Helm's in `release` and encoded once more.
    fn alter(&self, secret: &str, change: impl FnOnce(&mut Value)) {
        let (key, decode, encode) = match secret.starts_with("sh.helm") {
            true => ("release", "| base64 -d", "| base64 -w0"),
            false => ("part", "", ""),
        };
        let text = self.ok(&format!(
            "skep get secret {secret} -n team -o jsonpath='{{.data.{key}}}' | base64 -d {decode} | gunzip"
        ));
        let mut record = serde_json::from_str(&text).unwrap();
        change(&mut record);
        self.write("record", record.to_string());
        self.ok(&format!(
            r#"SKEP_CONFIG=ann skep patch secret {secret} -n team -p "{{\"data\":{{\"{key}\":\"$(gzip <record {encode} | base64 -w0)\"}}}}""#
        ));
    }

    /// As release 1.0 has stored them.
    fn forget_authors(&self) {
        self.ok("skep annotate secrets,applications.skep.io --all -n team --overwrite skep.io/author=");
    }
}

#[test]
fn a_sync_does_only_what_the_author_of_the_record_may_do() {
    let (_cluster, workstation) = team();
    workstation.bundle("notes-1", &map("a", "1"), "");
    workstation.install_as_ann("notes-1");
    workstation.prints(
        "skep delete configmap a -n team; skep app sync notes -n team",
        &["configmap/a created"],
    );
    let plain = |kind: &str, name: &str, spec: Value| json!({"apiVersion": "v1", "kind": kind, "metadata": {"name": name}, "spec": spec});
    let mut namespace = plain("Namespace", "team", json!({}));
    namespace["metadata"]["labels"] = json!({"pod-security.kubernetes.io/enforce": "privileged"});
    let forged = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "skep.app.notes.v9.1"}, "type": "skep.io/release"});
    for (object, named) in [
        (binding("bank"), "rolebinding/ann in bank"),
        (binding("team"), "rolebinding/ann in team"),
        (
            plain("ResourceQuota", "all", json!({"hard": {"pods": "99"}})),
            "resourcequota/all",
        ),
        (
            plain(
                "Service",
                "spy",
                json!({"ports": [{"port": 80}], "externalIPs": ["192.0.2.1"]}),
            ),
            "service/spy",
        ),
        (namespace, "namespace/team"),
        (forged, "would pass for a release of yours"),
    ] {
        workstation.alter("skep.app.notes.v1.1", |record| {
            record["manifests"] = json!([record["manifests"][0], object]);
        });
        workstation.refuses("skep app sync notes -n team", named);
    }
    assert!(!workstation.ok("skep get rolebindings -n bank").contains("ann"));

    workstation.alter("skep.app.notes.v1.1", |record| {
        record["manifests"][1] = binding("bank");
    });
    workstation.prints(
        "skep app sync notes -n team --dry-run",
        &["the work of ann", ASKS],
    );
    workstation.forget_authors();
    workstation.refuses("skep app sync notes -n team", "The record names no author");
    workstation.ok("skep app sync notes -n team --trust-record; skep get rolebinding ann -n bank");
    workstation.refuses(
        "skep delete rolebinding ann -n bank; skep app sync notes -n team",
        ASKS,
    );
}

#[test]
fn an_administrators_release_needs_no_consent_until_somebody_else_alters_it() {
    let (_cluster, workstation) = team();
    workstation.bundle("notes-1", &(map("a", "1") + QUOTA), "");
    workstation.bundle("notes-2", &map("a", "2"), "");
    workstation.ok(
        "skep bundle install notes-1.bundle -n team; skep bundle install notes-2.bundle -n team; skep app rollback notes -n team; \
         skep delete quota all -n team; skep app sync notes -n team; skep get quota all -n team",
    );

    // Without an author, whatever stays as it is needs no consent.
    workstation.forget_authors();
    workstation.ok("skep delete configmap a -n team; skep app sync notes -n team");
    workstation.refuses(
        "skep delete quota all -n team; skep app sync notes -n team",
        "write resourcequota/all",
    );
    workstation.ok("skep bundle install notes-1.bundle -n team; skep delete quota all -n team; skep app sync notes -n team");

    workstation.alter("skep.app.notes.v3.1", |record| {
        record["manifests"][1]["spec"]["hard"]["pods"] = "99".into();
    });
    workstation.refuses("skep app sync notes -n team", "write resourcequota/all");
    workstation.alter("skep.app.notes.v3.1", |record| {
        record["manifests"] = json!([record["manifests"][0]]);
    });
    workstation.refuses("skep app sync notes -n team", "delete resourcequota/all");
    workstation.ok("skep app rm notes -n team");
}

#[test]
fn a_record_that_only_administrators_may_write_needs_no_author() {
    let (_cluster, workstation) = site();
    workstation.bundle("notes-1", &(map("a", "1") + QUOTA), "");
    workstation.ok("skep create namespace team; skep bundle install notes-1.bundle -n team");
    workstation.forget_authors();
    workstation.ok("skep delete quota all -n team; skep app sync notes -n team; skep get quota all -n team");
}

#[test]
fn a_new_release_takes_no_forged_patch_from_the_last_one() {
    let (_cluster, workstation) = team();
    workstation.bundle("notes-1", &(map("a", "1") + QUOTA), "");
    workstation.bundle("notes-2", &(map("a", "2") + QUOTA), "");
    workstation.write(
        "patch.yaml",
        "{kind: ConfigMap, metadata: {name: a}, data: {site: north}}",
    );
    workstation.ok("skep bundle install notes-1.bundle -n team --patch patch.yaml");
    workstation.alter("skep.app.notes.v1.1", |record| {
        record["patches"][0] = json!({"kind": "ResourceQuota", "metadata": {"name": "all"}, "spec": {"hard": {"pods": "99"}}});
    });
    workstation.refuses(
        "skep bundle install notes-2.bundle -n team",
        "write resourcequota/all",
    );
    workstation.ok("skep bundle install notes-2.bundle -n team --patch patch.yaml");
}

#[test]
fn helm_applies_runs_and_deletes_nothing_beyond_the_author_of_its_records() {
    let (_cluster, workstation) = team();
    workstation.chart("one", "1.0.0", &map("a", "1"));
    workstation.chart("two", "2.0.0", &map("a", "2"));
    workstation.ok(
        "(export SKEP_CONFIG=ann; skep chart install -n team store one; skep chart upgrade -n team store two); \
         skep app rollback store -n team; skep chart rollback -n team store 2",
    );
    let [first, last] = [1, 4].map(|number| format!("sh.helm.release.v1.store.v{number}"));
    let hook = |event: &str| json!([{"name": "ann", "kind": "RoleBinding", "path": "x", "events": [event], "manifest": binding("bank").to_string()}]);
    workstation.alter(&first, |record| record["hooks"] = hook("pre-rollback"));
    for command in ["app rollback store 1 -n team", "chart rollback -n team store 1"] {
        workstation.refuses(&format!("skep {command}"), "write rolebinding/ann in bank");
    }
    workstation.alter(&first, |record| record["Hooks"] = record["hooks"].take());
    workstation.refuses("skep app rollback store 1 -n team", "cannot be checked");

    workstation.alter(&last, |record| record["config"] = json!({"a": "{{ lookup }}"}));
    workstation.refuses(
        "skep chart upgrade -n team store two",
        "its values have templates",
    );

    let pin = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "pin", "namespace": "bank"}});
    workstation.alter(&last, |record| record["manifest"] = pin.to_string().into());
    for command in [
        "app rm store -n team",
        "chart uninstall -n team store",
        "chart upgrade -n team store two",
    ] {
        workstation.refuses(&format!("skep {command}"), "delete secret/pin in bank");
    }
    assert!(
        !workstation
            .ok("skep get applications.skep.io store -n team -o yaml")
            .contains("bank")
    );
    workstation.alter(&last, |record| {
        record["manifest"] = binding("bank").to_string().into();
    });
    workstation.refuses("skep app sync store -n team", "write rolebinding/ann in bank");
    workstation.alter(&last, |record| {
        (record["manifest"], record["hooks"]) = ("".into(), hook("pre-delete"));
    });
    workstation.refuses("skep app rm store -n team", "write rolebinding/ann in bank");
    workstation.ok("skep get secret pin -n bank; ! skep get rolebinding ann -n bank");
}

#[test]
fn an_administrators_chart_rolls_back_without_consent() {
    let (_cluster, workstation) = team();
    workstation.chart("one", "1.0.0", &(map("a", "1") + QUOTA));
    workstation.chart("two", "2.0.0", &(map("a", "2") + QUOTA));
    workstation.chart("three", "3.0.0", &map("a", "3"));
    workstation.ok(
        "skep chart install -n team store one; skep chart upgrade -n team store three; skep app rollback store -n team; \
         skep get quota all -n team; skep chart upgrade -n team store two",
    );
    workstation.forget_authors();
    workstation
        .ok("skep app rollback store 1 -n team; skep app rm store -n team; ! skep get quota all -n team");
}

#[test]
fn a_chart_of_a_stored_release_reads_only_what_its_author_may() {
    let (_cluster, workstation) = team();
    let spy = r#"{{ if lookup "v1" "ConfigMap" "team" "go" }}{{ (lookup "v1" "Secret" "bank" "pin").data.pin }}{{ end }}"#;
    workstation.chart("one", "1.0.0", &map("a", spy));
    workstation.chart("two", "2.0.0", &map("a", "2"));
    workstation.ok("for n in 1 2; do chart=one; [ $n = 1 ] || chart=two; skep bundle create --no-programs --chart store=$chart -o notes-$n.bundle; done");
    workstation.install_as_ann("notes-1");
    workstation.install_as_ann("notes-2");
    workstation.ok("skep app rollback notes 1 -n team; skep app rollback notes 2 -n team; skep create configmap go -n team");
    // Helm's own rollback renders nothing. Without its revisions, the chart is rendered again.
    workstation.prints(
        "skep app rollback notes -n team; skep get configmap a -n team -o jsonpath='={.data.key}='",
        &["=="],
    );
    workstation
        .ok("skep app rollback notes -n team; skep delete secrets -n team -l owner=helm,status=superseded");
    workstation.refuses("skep app rollback notes -n team", r#"User "ann" cannot get"#);
    workstation.prints(
        "skep get configmap a -n team -o jsonpath='={.data.key}='",
        &["=2="],
    );
}

#[test]
fn a_removal_deletes_no_objects_of_an_application_that_a_user_has_listed_as_a_child() {
    let (_cluster, workstation) = team();
    workstation.bundle("limits-1", QUOTA, "");
    workstation.bundle("notes-1", &map("a", "1"), "");
    workstation.ok("skep bundle install limits-1.bundle -n team");
    workstation.install_as_ann("notes-1");
    let child = json!({"spec": {"objects": [{"group": "skep.io", "kind": "Application", "namespace": "team", "name": "limits"}]}});
    workstation.ok(&format!(
        "SKEP_CONFIG=ann skep patch applications.skep.io notes -n team --type merge -p '{child}'"
    ));
    workstation.refuses("skep app rm notes -n team", "delete resourcequota/all");
    workstation.ok("skep get quota all -n team");
}

#[test]
fn a_stack_is_synced_within_the_rights_of_its_author() {
    let (_cluster, workstation) = team();
    workstation.write(
        "compose.yaml",
        "services: {web: {image: absent, expose: [80], deploy: {replicas: 0}}}",
    );
    workstation.ok(
        "SKEP_CONFIG=ann skep stack deploy team --resolve-image never --detach; \
         skep delete deployment web -n team; skep app sync team -n team --wait=false; skep get deployment web -n team",
    );
    workstation.alter("skep.app.team.v1.1", |record| {
        record["manifests"].as_array_mut().unwrap().push(binding("bank"));
    });
    workstation.refuses(
        "skep app sync team -n team --wait=false",
        "write rolebinding/ann in bank",
    );
}
