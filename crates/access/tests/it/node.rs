//! The reads of a node's identity.

use serde_json::json;
use skep_access::{Attributes, User, allows};
use skep_api::Kind;

use crate::{in_shop, object, state};

#[test]
fn a_node_gets_only_the_objects_that_its_own_pods_name() {
    let pod = |name: &str, node: &str| {
        let spec = json!({ "nodeName": node, "imagePullSecrets": [{ "name": name }] });
        object(Kind::Pod, name, json!({ "spec": spec }))
    };
    let state = state([pod("own", "a"), pod("other", "b"), pod("pending", "")]);
    let node = |name: &str| User::new(format!("system:node:{name}"), ["system:nodes".to_owned()]);
    let get = |name: &str| in_shop("get", Kind::Secret).named(name);
    assert!(allows(&state, &node("a"), &get("own")));
    assert!(!allows(&state, &User::new("system:node:a", []), &get("own")));
    assert!(!allows(&state, &node(""), &get("pending")));
    for request in [
        get("other"),
        get("own").in_namespace("bank"),
        in_shop("get", Kind::ConfigMap).named("own"),
        in_shop("update", Kind::Secret).named("own"),
        Attributes::collection("list", Kind::Secret, ""),
    ] {
        assert!(!allows(&state, &node("a"), &request), "{request}");
    }
}
