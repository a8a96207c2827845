//! Decisions, and the default roles.

use expect_test::expect;
use serde_json::json;
use skep_access::{Attributes, Reach, User, allows, authorize, default_role_changes, impersonate};
use skep_api::{ClusterRole, Kind, ObjectKey, validate};
use skep_state::{Change, State};

use crate::{apply, binding, granting, in_shop, object, state, user};

#[test]
fn a_role_binding_ends_at_its_namespace() {
    let state = state([binding(Kind::RoleBinding, "cluster-admin")]);
    let namespace = |verb, name| Attributes::object(verb, Kind::Namespace, &ObjectKey::cluster(name));
    assert!(allows(&state, &user(), &in_shop("delete", Kind::Pod)));
    assert!(allows(&state, &user(), &namespace("get", "shop")));
    for beyond in [
        in_shop("list", Kind::Pod).in_namespace("bank"),
        in_shop("list", Kind::Pod).in_namespace(""),
        in_shop("list", Kind::Node),
        namespace("get", "bank"),
        Attributes::path("get", "/metrics").in_namespace("shop"),
    ] {
        assert!(!allows(&state, &user(), &beyond), "{beyond}");
    }
}

#[test]
fn rules_match_names_subresources_and_prefixes_exactly() {
    let state = granting(&json!([
        { "verbs": ["get", "list"], "apiGroups": [""], "resources": ["pods"], "resourceNames": ["web"] },
        { "verbs": ["*"], "apiGroups": ["*"], "resources": ["*/scale"] },
        { "verbs": ["get"], "nonResourceURLs": ["/metrics/*"] },
    ]));
    for (request, allowed) in [
        (in_shop("get", Kind::Pod).named("web"), true),
        (in_shop("get", Kind::Pod).named("db"), false),
        (in_shop("list", Kind::Pod), false),
        (in_shop("get", Kind::Pod).named("web").subresource("log"), false),
        (
            Attributes::resource("get", "metrics.k8s.io", "pods").named("web"),
            false,
        ),
        (in_shop("patch", Kind::Deployment).subresource("scale"), true),
        (in_shop("patch", Kind::Deployment), false),
        (Attributes::path("get", "/metrics/nodes"), true),
        (Attributes::path("get", "/metrics"), false),
    ] {
        assert_eq!(allows(&state, &user(), &request), allowed, "{request:?}");
    }
}

#[test]
fn a_service_account_without_a_namespace_is_that_of_the_binding() {
    let fields = json!({
        "roleRef": { "kind": "ClusterRole", "name": "view" },
        "subjects": [{ "kind": "ServiceAccount", "name": "robot" }],
    });
    let state = state([object(Kind::RoleBinding, "robots", fields)]);
    let robot = |namespace| User::of_service_account(&ObjectKey::new(namespace, "robot"));
    let may = |user| allows(&state, &user, &in_shop("list", Kind::Pod));
    assert_eq!(
        [robot("shop"), robot("bank"), User::new("robot", [])].map(may),
        [true, false, false]
    );
}

#[test]
fn a_refusal_names_who_what_and_the_role_that_would_do() {
    let state = state([binding(Kind::RoleBinding, "editor")]);
    let denied = authorize(&state, &user(), &in_shop("delete", Kind::Job).named("report")).unwrap_err();
    expect![[r#"jobs.batch "report" is forbidden: User "tester" cannot delete resource "jobs" in API group "batch" in the namespace "shop"; the user is bound to the ClusterRole "editor", which does not exist; a RoleBinding to the ClusterRole "edit" would allow it"#]]
        .assert_eq(&denied.to_string());
}

#[test]
fn admin_reads_the_namespaced_kinds_as_in_kubernetes_and_view_no_confidential_one() {
    let hidden = |role| {
        let state = state([binding(Kind::RoleBinding, role)]);
        let kinds = Kind::ALL.into_iter().filter(|kind| kind.namespaced());
        let mut hidden = Vec::from_iter(
            kinds
                .filter(|kind| !allows(&state, &user(), &in_shop("list", *kind)))
                .map(Kind::as_str),
        );
        hidden.sort_unstable();
        hidden.join(" ")
    };
    assert_eq!(
        ["view", "edit", "admin"].map(hidden),
        [
            "CSIStorageCapacity Lease PodTemplate Role RoleBinding Secret",
            "CSIStorageCapacity PodTemplate Role RoleBinding",
            "CSIStorageCapacity PodTemplate"
        ]
    );
}

#[test]
fn older_formats_get_no_default_roles() {
    assert_eq!(
        default_role_changes(&State::default()),
        [],
        "older formats have no roles"
    );
}

#[test]
fn default_roles_are_valid_and_settled() {
    let state = state([]);
    let roles = Vec::from_iter(state.list::<ClusterRole>(None));
    for role in &roles {
        assert_eq!(validate::object(&(*role).clone().into()), []);
        assert!(role.aggregation_rule.is_none() || role.rules == role.aggregated_rules(&roles));
    }
    assert_eq!(default_role_changes(&state), []);
}

#[test]
fn a_changed_default_role_is_restored() {
    let mut state = state([]);
    let mut role = state
        .get::<ClusterRole>(&ObjectKey::cluster("cluster-admin"))
        .unwrap()
        .clone();
    role.rules.clear();
    apply(&mut state, Change::update(role));
    assert_eq!(default_role_changes(&state).len(), 1);
}

#[test]
fn impersonating_an_account_does_not_cover_its_stated_groups() {
    let state = state([binding(Kind::RoleBinding, "edit")]);
    let may = |name: &str, groups: Vec<String>| {
        let (_, needed) = impersonate(User {
            name: name.to_owned(),
            groups,
            ..User::default()
        });
        needed
            .iter()
            .all(|permission| allows(&state, &user(), permission))
    };
    assert!(may("system:serviceaccount:shop:robot", vec![]));
    assert!(!may(
        "system:serviceaccount:shop:robot",
        vec!["system:masters".to_owned()]
    ));
    assert!(!may("system:serviceaccount:bank:robot", vec![]) && !may("admin", vec![]));
}

#[test]
fn the_reach_is_the_strongest_role_in_any_namespace() {
    let reach = |role| Reach::of(&state([binding(Kind::RoleBinding, role)]), &user());
    assert_eq!(
        ["missing", "view", "edit"].map(reach),
        [Reach::Nothing, Reach::Reads, Reach::Writes]
    );
    let account = User::of_service_account(&ObjectKey::new("shop", "default"));
    assert_eq!(Reach::of(&state([]), &account), Reach::Nothing);
}
