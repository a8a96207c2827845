//! The rules of access, on states with the default roles.
#![expect(clippy::unwrap_used, reason = "in a test, what must work is unwrapped")]

mod admission;
mod audit;
mod authors;
mod impersonation;
mod node;
mod rbac;
mod tokens;

use serde_json::{Value, json};
use skep_access::{Attributes, User, default_role_changes};
use skep_api::{Kind, Object};
use skep_state::{Change, Entry, Format, State, Verb};
use skep_test_kit::{namespace, start};

/// A state with the namespaces `shop` and `bank`, the default roles, and these objects.
fn state(objects: impl IntoIterator<Item = Object>) -> State {
    let mut state = State::default();
    apply(&mut state, Change::new(Verb::Raise(Format::newest("test"))));
    let mut changes =
        Vec::from(["shop", "bank", "kube-system"].map(|name| Change::create(namespace(name).build())));
    changes.extend(default_role_changes(&state));
    changes.extend(objects.into_iter().map(Change::create));
    changes.into_iter().for_each(|change| apply(&mut state, change));
    state
}

fn apply(state: &mut State, mut change: Change) {
    if let Verb::Create(object) = &mut change.verb {
        object.meta_mut().uid = format!("uid-{}", state.revision());
    }
    let entry = Entry {
        request_id: String::new(),
        sent: None,
        now: start(),
        changes: vec![change],
    };
    state.apply(&entry).remove(0).unwrap();
}

/// An object, in `shop` if its kind is namespaced.
fn object(kind: Kind, name: &str, mut fields: Value) -> Object {
    fields["apiVersion"] = kind.api_version().into();
    fields["kind"] = kind.as_str().into();
    fields["metadata"] = json!({ "name": name, "namespace": if kind.namespaced() { "shop" } else { "" } });
    Object::from_value(fields).unwrap()
}

/// Grants a cluster role to [`user`].
fn binding(kind: Kind, role: &str) -> Object {
    let subjects = json!([{ "kind": "User", "name": "tester" }]);
    object(
        kind,
        role,
        json!({ "roleRef": { "kind": "ClusterRole", "name": role }, "subjects": subjects }),
    )
}

/// A state in which [`user`] has these rules in the whole cluster.
fn granting(rules: &Value) -> State {
    state([
        object(Kind::ClusterRole, "own", json!({ "rules": rules })),
        binding(Kind::ClusterRoleBinding, "own"),
    ])
}

fn user() -> User {
    User::new("tester", [])
}

fn in_shop(verb: &str, kind: Kind) -> Attributes {
    Attributes::collection(verb, kind, "shop")
}
