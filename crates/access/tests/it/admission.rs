//! Writes that would grant more than their author holds.

use serde_json::{Value, json};
use skep_access::{Caller, admit};
use skep_api::{Kind, Object};
use skep_state::State;

use crate::{binding, granting, object, state, user};

fn create(state: &State, mut new: Object) -> Result<Object, String> {
    admit(state, &Caller::new(user()), "", None, &mut new).map(|()| new)
}

fn role(verbs: &[&str], resources: &[&str]) -> Object {
    object(
        Kind::Role,
        "new",
        json!({ "rules": [{ "verbs": verbs, "apiGroups": [""], "resources": resources }] }),
    )
}

#[test]
fn nobody_grants_more_than_they_hold() {
    let state = state([binding(Kind::RoleBinding, "admin")]);
    let aggregated = json!({ "aggregationRule": { "clusterRoleSelectors": [{}] } });
    create(&state, role(&["get", "delete"], &["pods", "secrets"])).unwrap();
    create(&state, binding(Kind::RoleBinding, "edit")).unwrap();
    for (refused, why) in [
        (role(&["*"], &["pods"]), "not currently held: * pods;"),
        (
            role(&["get", "delete"], &["resourcequotas"]),
            "not currently held: delete resourcequotas;",
        ),
        (
            role(&["get"; 200], &["pods"; 200]),
            "more than 20000 combinations",
        ),
        (binding(Kind::RoleBinding, "cluster-admin"), "not currently held"),
        (binding(Kind::RoleBinding, "future"), "does not exist"),
        (binding(Kind::ClusterRoleBinding, "view"), "not currently held"),
        (object(Kind::ClusterRole, "all", aggregated), "not currently held"),
    ] {
        let error = create(&state, refused).unwrap_err();
        assert!(error.contains(why), "{error}");
    }
}

#[test]
fn bind_and_escalate_lift_the_check_for_the_named_roles() {
    let state = granting(&json!([
        { "verbs": ["bind", "escalate"], "apiGroups": ["*"], "resources": ["*"], "resourceNames": ["edit", "new"] },
    ]));
    create(&state, role(&["*"], &["*"])).unwrap();
    create(&state, binding(Kind::RoleBinding, "edit")).unwrap();
    create(&state, binding(Kind::RoleBinding, "admin")).unwrap_err();
}

#[test]
fn a_signing_request_names_its_true_author_and_needs_an_approver_of_its_signer() {
    let state = granting(&json!([
        { "verbs": ["approve", "sign"], "apiGroups": ["*"], "resources": ["signers"], "resourceNames": ["a.example/*"] },
    ]));
    let request = |signer: &str, decision: &str| {
        let status = json!({ "conditions": [{ "type": decision, "status": "True" }] });
        object(
            Kind::CertificateSigningRequest,
            "one",
            json!({ "spec": { "signerName": signer, "username": "admin" }, "status": status }),
        )
    };
    let created: Value = create(&state, request("a.example/x", "")).unwrap().to_value();
    assert_eq!(created["spec"]["username"], "tester");
    let approves = |subresource, signer, before| {
        admit(
            &state,
            &Caller::new(user()),
            subresource,
            Some(&request(signer, before)),
            &mut request(signer, "Approved"),
        )
        .is_ok()
    };
    assert!(approves("approval", "a.example/x", ""));
    assert!(!approves("approval", "b.example/x", ""));
    assert!(!approves("approval", "a.example/x", "Denied"));
    assert!(!approves("status", "a.example/x", ""));
}

#[test]
fn a_replaced_pod_keeps_the_account_that_admission_has_named() {
    let live = object(
        Kind::Pod,
        "web",
        json!({ "spec": { "serviceAccountName": "default" } }),
    );
    let mut new = object(Kind::Pod, "web", json!({ "spec": {} }));
    admit(&state([]), &Caller::new(user()), "", Some(&live), &mut new).unwrap();
    assert_eq!(new, live);
}
