//! Secrets in use: rollouts, reminders and the audit log.

use std::fs;

use serde_json::Value;
use skep_tests::{Cluster, SLEEPER, eventually, manifest, words};

use super::{external, source};
use crate::access::{SOON, Site};

#[test]
fn a_changed_file_rolls_the_pods_and_every_reader_is_audited() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().to_str().unwrap();
    let log = directory.path().join("audit.log");
    let cluster = Cluster::start_listening(&[
        "--secret-directory",
        path,
        "--audit-log-path",
        log.to_str().unwrap(),
    ]);
    cluster.apply(&source(&format!("directory: {path}")));
    cluster.apply(&external("db", "1s", "path: db.env").replace("shop", "default"));
    let container = format!("{{name: main, image: '{SLEEPER}', envFrom: [{{secretRef: {{name: db}}}}]}}");
    let rolling = "{name: app, annotations: {skep.io/roll-on-config-change: 'true'}}";
    for password in ["first", "second"] {
        fs::write(directory.path().join("db.env"), format!("PASSWORD={password}\n")).unwrap();
        cluster.ok(&words(
            "wait externalsecret/db --for=condition=Ready --timeout=60s",
        ));
        cluster.apply(&manifest::deployment("app", 1, &container, "").replace("{name: app}", rolling));
        eventually("the pod has the password", 2 * SOON, || {
            let printed = cluster.skep(&["exec", "deployment/app", "--", "sh", "-c", "echo $PASSWORD"]);
            (printed.stdout.trim() == password).then_some(())
        });
    }
    a_rotation_rolls_the_pods(&cluster);
    let kubectl = cluster.tool("kubectl");
    cluster.ok(&words("get secrets -o json"));
    kubectl.ok(&words("get --raw /api/v1/secrets"));
    kubectl.ok(&words("get --raw /api/v1/secrets?watch=true&timeoutSeconds=2"));
    let node = format!("system:node:{}", cluster.node());
    for (verb, pointer, value) in [
        ("get", "/user/username", node.as_str()),
        ("list", "/requestURI", "/skep.v1.Cluster/List"),
        ("list", "/requestURI", "/api/v1/secrets"),
        ("watch", "/requestURI", "/api/v1/secrets"),
    ] {
        eventually(&format!("the {verb} of {value} is recorded"), SOON, || {
            let text = fs::read_to_string(&log).ok()?;
            text.lines()
                .filter_map(|line| serde_json::from_str::<Value>(line).ok())
                .filter(|event| {
                    event["objectRef"]["resource"] == "secrets" && event["objectRef"]["name"] == "db"
                })
                .find(|event| {
                    event["verb"] == verb && event.pointer(pointer).is_some_and(|found| found == value)
                })
        });
    }
}

fn a_rotation_rolls_the_pods(cluster: &Cluster) {
    let example = include_str!("../../../../../examples/rotating-password.yaml");
    cluster.apply(example);
    cluster.ok(&words("wait es/session-key --for=condition=Ready --timeout=60s"));
    cluster.ok(&words(
        "set env deployment/app --from secret/session-key --prefix SESSION_",
    ));
    let password_other_than = |old: &str| {
        eventually("the pod has a new password", 2 * SOON, || {
            let printed = cluster.skep(&[
                "exec",
                "deployment/app",
                "--",
                "sh",
                "-c",
                "echo $SESSION_PASSWORD",
            ]);
            Some(printed.stdout).filter(|password| password.trim().len() == 40 && password != old)
        })
    };
    let first = password_other_than("");
    cluster.apply(&example.replace("2160h", "15s"));
    password_other_than(&first);
}

#[test]
fn an_old_secret_is_overdue_until_its_data_changes() {
    let site = Site::start(&[]);
    let secret = |metadata: &str, password: &str| {
        format!(
            "apiVersion: v1\nkind: Secret\nmetadata: {{name: db, {metadata}}}\nstringData: {{password: {password}}}"
        )
    };
    site.0.apply(&secret(
        "annotations: {skep.io/changed-at: '2020-01-01T00:00:00Z'}",
        "first",
    ));
    site.shows("describe secret db", "RotationDue");
    site.0.apply(&secret("labels: {app: shop}", "first"));
    site.shows("get secret db -o wide", "overdue");
    let file = site.0.path("secret.yaml");
    fs::write(&file, secret("", "second")).unwrap();
    let plan = site.ok(&format!("plan -f {}", file.display()));
    assert!(
        !plan.contains("changed-at"),
        "a plan must hold at a later time: {plan}"
    );
    let (_, revision) = plan.split_once("revision: ").unwrap();
    site.ok(&format!(
        "apply -f {} --check-revision {revision}",
        file.display()
    ));
    site.shows("get secret db -o wide", "in 89d");
}
