//! `skep replace`, and the pods that `skep run` creates.

use super::{config_map, harness::Cluster};

#[test]
fn replace_drops_what_the_file_lacks_and_refuses_an_old_export() {
    let cluster = Cluster::start();
    cluster.write("app.yaml", &config_map("app", "b"));
    assert!(cluster.fails("replace -f app.yaml").contains("not found"));
    cluster.ok("create configmap app --from-literal=mode=a --from-literal=other=x");
    cluster.write("old.yaml", &cluster.ok("get configmap app -o yaml"));

    assert_eq!(cluster.ok("replace -f app.yaml"), "configmap/app replaced\n");
    assert_eq!(
        cluster.ok("get configmap app -o jsonpath={.data}"),
        r#"{"mode":"b"}"#
    );
    assert!(cluster.fails("replace -f old.yaml").contains("Conflict"));
}

#[test]
fn forced_replace_deletes_only_when_the_new_object_is_valid() {
    let cluster = Cluster::start();
    cluster.ok("run web --image=web:1 --port=80 -- serve");
    let exported = cluster.ok("get pod web -o yaml");
    let uid = "get pod web -o jsonpath={.metadata.uid}";
    let first = cluster.ok(uid);

    cluster.write(
        "bad.yaml",
        &exported.replace("containerPort: 80", "containerPort: 99999"),
    );
    assert!(
        cluster
            .fails("replace --force -f bad.yaml")
            .contains("containerPort")
    );
    cluster.write(
        "good.yaml",
        &exported.replace("containerPort: 80", "containerPort: 81"),
    );
    cluster.ok("replace --force --dry-run=server -f good.yaml");
    assert_eq!(cluster.ok(uid), first);

    cluster.ok("replace --force -f good.yaml");
    assert_ne!(cluster.ok(uid), first);
}

#[test]
fn run_builds_its_pod_from_flags() {
    let cluster = Cluster::start();
    let printed = cluster.ok(r#"run web --image=web:1 -l a=1,b=2 --env=K=v --overrides={"spec":{"nodeName":"n1"}} --dry-run=client -o json --command -- sh"#);
    let pod: serde_json::Value = serde_json::from_str(&printed).unwrap();
    let container = serde_json::json!({ "name": "web", "image": "web:1", "command": ["sh"], "env": [{ "name": "K", "value": "v" }] });
    assert_eq!(pod["spec"]["containers"][0], container);
    assert_eq!(pod["spec"]["nodeName"], "n1");
    assert_eq!(pod["metadata"]["labels"]["b"], "2");
    assert!(
        cluster
            .fails("run web --image=web:1 --rm")
            .contains("add -i or --attach")
    );
}
