//! A custom kind whose versions a webhook converts: `size` of `v1` is `count` in `v2`.

use serde_json::{Value, json};
use skep_api::merge::merge_patch;
use skep_tests::Cluster;

use super::{ok, prints, refused, webhooks::configure};

const V1: &str = "gadgets.v1.example.com";
const V2: &str = "gadgets.v2.example.com";

fn definition(storage: &str, hook: &Value) -> Value {
    let version = |name: &str, field: &str| {
        let part = json!({ "type": "object", "properties": { field: { "type": "integer" } } });
        json!({
            "name": name, "served": true, "storage": name == storage, "subresources": { "status": {} },
            "selectableFields": [{ "jsonPath": format!(".spec.{field}") }],
            "schema": { "openAPIV3Schema": { "type": "object", "properties": { "spec": part, "status": part } } },
        })
    };
    let webhook = json!({ "clientConfig": hook["clientConfig"], "conversionReviewVersions": ["v1"] });
    json!({
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": { "name": "gadgets.example.com" },
        "spec": {
            "group": "example.com", "scope": "Namespaced", "names": { "kind": "Gadget", "plural": "gadgets" },
            "versions": [version("v1", "size"), version("v2", "count")],
            "conversion": { "strategy": "Webhook", "webhook": webhook },
        },
    })
}

fn gadget(version: &str, name: &str, spec: &Value) -> String {
    json!({ "apiVersion": format!("example.com/{version}"), "kind": "Gadget", "metadata": { "name": name }, "spec": spec }).to_string()
}

/// `NAME SPEC STATUS;` of each listed object.
fn listed(cluster: &Cluster, command: &str) -> String {
    let list: Value = serde_json::from_str(&ok(cluster, &format!("{command} -o json"), "")).unwrap();
    let items = list["items"].as_array().unwrap().iter();
    let lines: Vec<_> = items
        .map(|item| format!("{} {} {}", item["metadata"]["name"], item["spec"], item["status"]))
        .collect();
    lines.join("; ").replace('"', "")
}

/// `hook` gives the admission webhook for gadgets at a path of the program.
pub(super) fn check(cluster: &Cluster, hook: impl Fn(&str) -> Value) {
    let convert = hook("convert");
    cluster.apply(&definition("v1", &convert).to_string());
    ok(
        cluster,
        "kubectl create -f -",
        &gadget("v2", "a", &json!({ "count": 1 })),
    );
    ok(
        cluster,
        &format!(r#"kubectl patch {V2} a --subresource status --type merge -p {{"status":{{"count":5}}}}"#),
        "",
    );
    assert_eq!(
        listed(cluster, &format!("kubectl get {V1}")),
        "a {size:1} {size:5}"
    );

    // From here on, objects are stored in two versions.
    cluster.apply(&definition("v2", &convert).to_string());
    ok(
        cluster,
        "kubectl apply --server-side -f -",
        &gadget("v1", "b", &json!({ "size": 2 })),
    );
    assert_eq!(
        cluster.object("crd/gadgets.example.com")["status"]["storedVersions"],
        json!(["v1", "v2"])
    );
    assert_eq!(
        listed(cluster, &format!("kubectl get {V1}")),
        "a {size:1} {size:5}; b {size:2} null"
    );
    for command in [&format!("kubectl get {V2}"), "skep get gadgets"] {
        assert_eq!(
            listed(cluster, command),
            "a {count:1} {count:5}; b {count:2} null"
        );
    }
    assert_eq!(
        listed(
            cluster,
            &format!("kubectl get {V2} --field-selector spec.count=1")
        ),
        "a {count:1} {count:5}"
    );
    let mut without_v1 = definition("v2", &convert);
    without_v1["spec"]["versions"].as_array_mut().unwrap().remove(0);
    refused(
        cluster,
        "skep apply -f -",
        &without_v1.to_string(),
        "status.storedVersions",
    );
    check_rewrites(cluster, hook);
}

/// Goes on with the objects of [`check`], which are stored in two versions.
fn check_rewrites(cluster: &Cluster, hook: impl Fn(&str) -> Value) {
    // A write stores the whole object anew; the admission webhook of v1 sets `spec.size`.
    let before = cluster.object("gadget/b")["metadata"]["resourceVersion"].clone();
    let rule = json!({ "operations": ["UPDATE"], "apiGroups": ["*"], "apiVersions": ["v1"], "resources": ["gadgets"] });
    configure(
        cluster,
        "Mutating",
        &[merge_patch(&hook("size"), &json!({ "rules": [rule] }))],
    );
    ok(cluster, &format!("kubectl label {V2} a seen=yes"), "");
    configure(cluster, "Mutating", &[]);
    assert_eq!(
        listed(cluster, &format!("kubectl get {V2} -l seen")),
        "a {count:3} {count:5}"
    );
    let query = format!(
        "watch=1&timeoutSeconds=2&fieldSelector=spec.size=3&resourceVersion={}",
        before.as_str().unwrap()
    );
    prints(
        cluster,
        &format!("kubectl get --raw /apis/example.com/v1/gadgets?{query}"),
        "",
        r#"{"type":"ADDED","object":{"apiVersion":"example.com/v1""#,
    );
    ok(
        cluster,
        "kubectl delete --raw /apis/example.com/v1/namespaces/default/gadgets?fieldSelector=spec.size=2",
        "",
    );

    // The storage version needs no webhook.
    cluster.apply(&definition("v2", &hook("warn")).to_string());
    assert_eq!(
        listed(cluster, &format!("kubectl get {V2}")),
        "a {count:3} {count:5}"
    );
    refused(
        cluster,
        &format!("kubectl get {V1}"),
        "",
        "conversion webhook for gadgets.example.com failed",
    );
    ok(cluster, "kubectl delete crd gadgets.example.com", "");
}
