//! The data of a stopped stack, a database with two claims, and a pod with a `hostPath`.

use expect_test::expect;
use serde_json::{Value, json};

use super::*;

fn claim(name: &str) -> [Value; 2] {
    [
        json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"namespace": "shop", "name": name, "uid": name}, "spec": {"volumeName": name}}),
        json!({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name, "annotations": {"skep.io/node": "a"}},
            "spec": {"claimRef": {"uid": name}, "csi": {"driver": "skep.io/local", "volumeHandle": name}}, "status": {"data": "Provisioned"}}),
    ]
}

/// Mounts paths and claims; `/media` is read-only.
fn pod_spec(sources: &[&str]) -> Value {
    let volumes = sources.iter().map(|name| match *name {
        "web-home" => json!({"name": "home", "persistentVolumeClaim": {"claimName": name}}),
        path if path.starts_with('/') => json!({"name": name, "hostPath": {"path": path}}),
        _ => json!({"name": name, "persistentVolumeClaim": {"claimName": name}}),
    });
    let mounts = sources
        .iter()
        .map(|name| json!({"name": name, "readOnly": *name == "/media"}));
    json!({"nodeName": "a", "volumes": Vec::from_iter(volumes), "containers": [{"volumeMounts": Vec::from_iter(mounts)}]})
}

fn account(spec: Value, pod_security: &str) -> String {
    let pod = |name: &str, sources: &[&str]| json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"namespace": "shop", "name": name}, "spec": pod_spec(sources)});
    let template = json!({
        "metadata": {"annotations": {STAYS_WITH: "/media, /shop/a, /shop/a-b, /shop/a/inner"}},
        "spec": pod_spec(&["web-home", "/media", "/shop/a", "/shop/a-b", "/shop/a/inner", "/run/docker.sock"]),
    });
    let others = [
        json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop", "labels": {"pod-security.kubernetes.io/enforce": pod_security}}}),
        json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"namespace": "shop", "name": "web"}, "spec": {"template": template}}),
        pod("db", &["data", "wal"]),
        pod("logger", &["/logs/"]),
    ];
    let documents = ["data", "spare", "wal", "web-home"]
        .into_iter()
        .flat_map(claim)
        .chain(others);
    let objects = Vec::from_iter(documents.map(|document| Object::from_value(document).unwrap()));
    let inventory = Inventory::of(&Vec::from_iter(&objects));
    assert!(inventory.only_on("b").is_empty() && inventory.only_on("a").len() > 3);
    let coverage = Coverage::of(&inventory, &serde_json::from_value(spec).unwrap(), &["shop"]);
    let moments = inventory.moments(&coverage.sources).into_iter();
    let saved = moments.map(|group| Vec::from_iter(group.iter().map(Source::to_string)).join(" + "));
    let lines = saved
        .chain(coverage.left_out)
        .chain(coverage.errors.iter().map(|error| format!("ERROR {error}")));
    String::from_iter(lines.map(|line| line.replace(" of shop on node a", "") + "\n"))
}

#[test]
fn all_data_is_saved_or_named() {
    expect![[r"
        path /shop/a + path /shop/a/inner
        path /shop/a-b
        claim shop/data + claim shop/wal
        claim shop/spare
        path /logs: name it in spec.hostPaths to save it
        path /media: the stack only reads it; name it in spec.hostPaths to save it
    "]]
    .assert_eq(&account(json!({}), "privileged"));
}

#[test]
fn a_schedule_that_cannot_be_obeyed_is_an_error() {
    let spec = json!({"repository": "/shop/a-b/backups", "hostPaths": ["/logs", "/lgos"], "excludePaths": ["/shop/a/", "/media", "/logs/old"]});
    expect![[r#"
        path /logs
        claim shop/data + claim shop/wal
        claim shop/spare
        path /media: it is in spec.excludePaths
        path /shop/a: it is in spec.excludePaths
        path /shop/a/inner: it is in spec.excludePaths
        ERROR path /shop/a-b: it contains the repository: move that, or name the path in spec.excludePaths
        ERROR spec.hostPaths: no pod mounts a path at or below "/lgos": start its pod, or correct or remove the entry
        ERROR spec.excludePaths: "/logs/old" is a part of path /logs, which is saved whole: name that, or remove the entry
    "#]].assert_eq(&account(spec, "privileged"));
}

#[test]
fn a_template_that_could_start_no_pod_names_no_path() {
    assert!(!account(json!({}), "baseline").contains("/shop/a"));
}

#[test]
fn a_namespace_that_is_being_deleted_has_no_data() {
    for (deleted, count) in [(None, 2), (Some("2027-01-01T00:00:00Z"), 0)] {
        let others = [
            json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop", "deletionTimestamp": deleted}}),
            json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"namespace": "shop", "name": "db"}, "spec": pod_spec(&["data", "/logs"])}),
        ];
        let documents = claim("data").into_iter().chain(others);
        let objects = Vec::from_iter(documents.map(|document| Object::from_value(document).unwrap()));
        assert_eq!(Inventory::of(&Vec::from_iter(&objects)).only_on("a").len(), count);
    }
}

#[test]
fn a_template_names_paths_by_the_policy_that_is_in_effect() {
    let paths = |label: Option<&str>, configuration: Value, is_refused: bool| {
        let labels = label.map_or(
            json!({}),
            |level| json!({"pod-security.kubernetes.io/enforce": level}),
        );
        let template = json!({"metadata": {"annotations": {STAYS_WITH: "/shop"}}, "spec": pod_spec(&["web-home", "/shop"])});
        let others = [
            json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop", "labels": labels}}),
            json!({"apiVersion": "skep.io/v1", "kind": "PodSecurityConfiguration", "metadata": {"name": "default"}, "spec": configuration}),
            json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"namespace": "shop", "name": "web"}, "spec": {"template": template}}),
        ];
        let documents = claim("web-home").into_iter().chain(others);
        let objects = Vec::from_iter(documents.map(|document| Object::from_value(document).unwrap()));
        Inventory::distrusting(&Vec::from_iter(&objects), |_| is_refused)
            .paths
            .len()
    };
    let baseline = || json!({"enforce": "baseline"});
    assert_eq!(paths(None, json!({}), false), 1);
    assert_eq!(paths(None, json!({}), true), 0);
    assert_eq!(paths(None, baseline(), false), 0);
    assert_eq!(paths(Some("privileged"), baseline(), false), 1);
    assert_eq!(
        paths(
            Some("baseline"),
            json!({"exemptions": {"namespaces": ["shop"]}}),
            false
        ),
        1
    );
}
