//! Defaults and validation of Nodes, Namespaces and Events.

use expect_test::expect;
use serde_json::json;
use skep_api::Object;

use super::{accepted, refused};

#[test]
fn invalid_fields_of_a_node_are_refused() {
    let node = json!({ "apiVersion": "v1", "kind": "Node", "metadata": { "name": "a", "namespace": "b" },
        "spec": { "podCIDR": "10.0.0.0", "taints": [{ "key": "gpu" }, { "key": "gpu" }, { "value": "x y" }] } });
    refused(
        node,
        &expect![[r#"
            Forbidden metadata.namespace: must be left out: nodes belong to no namespace
            Duplicate spec.taints[1]: `gpu:NoSchedule` appears more than once
            Required spec.taints[2].key: is missing
            Invalid spec.taints[2].value: `x y` must consist of letters, digits, `-`, `_` and `.`, and start and end with a letter or digit
            Invalid spec.podCIDR: `10.0.0.0` is not a range of addresses such as 10.64.3.0/24
            Invalid spec.podCIDRs[0]: `10.0.0.0` is not a range of addresses such as 10.64.3.0/24
        "#]],
    );
}

#[test]
fn namespace_and_event_get_what_they_need() {
    let namespace = json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": "production" } });
    let Object::Namespace(namespace) = accepted(namespace).object else {
        panic!("not a namespace")
    };
    assert_eq!(namespace.spec.finalizers, ["kubernetes"]);
    let event = json!({ "apiVersion": "v1", "kind": "Event", "metadata": { "name": "e", "namespace": "other" },
        "involvedObject": { "kind": "Pod", "name": "web", "namespace": "production" } });
    refused(
        event,
        &expect![[r#"
        Invalid involvedObject.namespace: must be the event's own namespace `other`
    "#]],
    );
}
