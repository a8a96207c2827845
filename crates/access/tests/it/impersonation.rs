//! Constrained impersonation.

use std::sync::Arc;

use serde_json::json;
use skep_access::{Constraint, User};
use skep_api::{Kind, ObjectKey};

use crate::{in_shop, object, state};

/// True if a pod on the node `a`, with the permissions of one mode, may act as this user.
fn may(mode: &str, name: &str, groups: &[&str]) -> bool {
    let rules = json!([
        { "apiGroups": ["authentication.k8s.io"], "resources": ["*"], "verbs": [format!("impersonate:{mode}")] },
        { "apiGroups": [""], "resources": ["pods"], "verbs": [format!("impersonate-on:{mode}:list")] },
    ]);
    let subjects = json!([{ "kind": "Group", "name": "system:serviceaccounts" }]);
    let binding = json!({ "roleRef": { "kind": "ClusterRole", "name": "own" }, "subjects": subjects });
    let state = state([
        object(Kind::ClusterRole, "own", json!({ "rules": rules })),
        object(Kind::ClusterRoleBinding, "own", binding),
    ]);
    let mut requester = User::of_service_account(&ObjectKey::new("shop", "deputy"));
    requester.extra.insert(
        "authentication.kubernetes.io/node-name".to_owned(),
        vec!["a".to_owned()],
    );
    let requested = User {
        name: name.to_owned(),
        groups: groups.iter().map(|group| (*group).to_owned()).collect(),
        ..User::default()
    };
    let Some((_, constraint)) = Constraint::grant(&state, &Arc::new(requester), &requested) else {
        return false;
    };
    assert!(constraint.check(&state, &in_shop("delete", Kind::Pod)).is_err());
    assert!(constraint.check(&state, &in_shop("list", Kind::Secret)).is_err());
    constraint.check(&state, &in_shop("list", Kind::Pod)).is_ok()
}

#[test]
fn each_mode_covers_its_own_identities_and_never_the_masters() {
    let names = [
        "ann",
        "system:serviceaccount:bank:robot",
        "system:node:a",
        "system:node:b",
    ];
    for (mode, expected) in [
        ("user-info", [true, false, false, false]),
        ("serviceaccount", [false, true, false, false]),
        ("associated-node", [false, false, true, false]),
        ("arbitrary-node", [false, false, true, true]),
    ] {
        assert_eq!(names.map(|name| may(mode, name, &[])), expected, "{mode}");
        assert_eq!(
            names.map(|name| may(mode, name, &["staff"])),
            [expected[0], false, false, false],
            "{mode}"
        );
        assert!(
            !names.iter().any(|name| may(mode, name, &["system:masters"])),
            "{mode}"
        );
    }
}
