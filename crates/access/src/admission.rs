//! Admission that depends on the author of a write: nobody grants permissions that they do not hold.

use skep_api::{Application, ClusterRole, Kind, Object, ObjectKey, Pod, PolicyRule, RoleRef};
use skep_state::State;

use crate::{
    Attributes, Caller, User, allows, application, authorship, rbac,
    rule::{self, PERMISSIONS_MAX},
    secret_sources, signing_request,
};

/// The most missing permissions in a refusal.
const NAMED_MAX: usize = 5;

/// Checks a client's write, and completes the fields that the server sets. `live` is `None` for a new object.
///
/// # Errors
/// Why the write is forbidden, for people.
pub fn admit(
    state: &State,
    caller: &Caller,
    subresource: &str,
    live: Option<&Object>,
    new: &mut Object,
) -> Result<(), String> {
    if !caller.sees(new) || live.is_some_and(|live| !caller.sees(live)) {
        return Err("the cluster's own keys are reserved for the group system:masters".to_owned());
    }
    let user = &*caller.user;
    authorship::stamp(state, user, live, new);
    match (live, new) {
        (Some(Object::Pod(live)), Object::Pod(new)) => {
            keep_account(live, new);
            Ok(())
        }
        (Some(Object::Application(live)), Object::Application(new)) => {
            application::check(state, user, live, new)
        }
        (_, Object::Application(new)) => application::check(state, user, &Application::default(), new),
        (_, Object::SecretSource(source)) => secret_sources::check_source(state, user, source),
        (_, Object::Custom(new)) => secret_sources::check_custom(state, user, new),
        (_, Object::Role(role)) => check_role(state, user, Kind::Role, &role.metadata.key(), &role.rules),
        (Some(Object::ClusterRole(live)), Object::ClusterRole(new)) => {
            cluster_role(state, user, Some(live), new)
        }
        (_, Object::ClusterRole(new)) => cluster_role(state, user, None, new),
        (_, Object::RoleBinding(new)) => check_binding(state, user, &new.metadata.namespace, &new.role_ref),
        (_, Object::ClusterRoleBinding(new)) => check_binding(state, user, "", &new.role_ref),
        (Some(Object::CertificateSigningRequest(live)), Object::CertificateSigningRequest(new)) => {
            signing_request::update(state, user, subresource, live, new)
        }
        (_, Object::CertificateSigningRequest(new)) => {
            signing_request::set_requester(&mut new.spec, user.clone());
            Ok(())
        }
        _ => Ok(()),
    }
}

/// A replacement need not repeat the fields that admission has filled in, and may state those that earlier formats dropped.
fn keep_account(live: &Pod, new: &mut Pod) {
    if live.spec == new.spec || live.spec.account_name() != new.spec.account_name() {
        return;
    }
    let live = &*live.spec;
    let new = &mut *new.spec;
    new.service_account_name.clone_from(&live.service_account_name);
    new.service_account.clone_from(&live.service_account);
    if new
        .automount_service_account_token
        .is_none_or(|mount| mount == live.mounts_api_token())
    {
        new.automount_service_account_token = live.automount_service_account_token;
    }
    if new.image_pull_secrets.is_empty() {
        new.image_pull_secrets.clone_from(&live.image_pull_secrets);
    }
}

fn cluster_role(
    state: &State,
    user: &User,
    live: Option<&ClusterRole>,
    new: &mut ClusterRole,
) -> Result<(), String> {
    let key = new.metadata.key();
    let aggregated = live.filter(|live| live.aggregation_rule.is_some());
    if new.aggregation_rule.is_none() && aggregated.is_none() {
        return check_role(state, user, Kind::ClusterRole, &key, &new.rules);
    }
    if let Some(live) = aggregated.filter(|live| live.aggregation_rule == new.aggregation_rule) {
        new.rules.clone_from(&live.rules);
    }
    // A selector can gather any rule.
    check_role(state, user, Kind::ClusterRole, &key, &rule::everything())
}

fn check_role(
    state: &State,
    user: &User,
    kind: Kind,
    key: &ObjectKey,
    rules: &[PolicyRule],
) -> Result<(), String> {
    if allows(state, user, &Attributes::object("escalate", kind, key)) {
        return Ok(());
    }
    check_held(state, user, &key.namespace, rules)
        .map_err(|why| format!("{why}; the verb `escalate` on {} would allow it", kind.plural()))
}

fn check_binding(state: &State, user: &User, namespace: &str, role: &RoleRef) -> Result<(), String> {
    let kind = if role.kind == Kind::Role.as_str() {
        Kind::Role
    } else {
        Kind::ClusterRole
    };
    let bind = Attributes::collection("bind", kind, "")
        .in_namespace(namespace)
        .named(&role.name);
    if allows(state, user, &bind) {
        return Ok(());
    }
    rbac::rules_of_role(state, namespace, role)
        .ok_or_else(|| format!("the {kind} {:?} does not exist: create it first", role.name))
        .and_then(|rules| check_held(state, user, namespace, rules))
        .map_err(|why| format!("{why}; the verb `bind` on that role would allow it"))
}

fn check_held(state: &State, user: &User, namespace: &str, rules: &[PolicyRule]) -> Result<(), String> {
    if rules.iter().map(rule::size).fold(0, usize::saturating_add) > PERMISSIONS_MAX {
        return Err(format!(
            "the role has more than {PERMISSIONS_MAX} combinations of verbs, groups, resources and names"
        ));
    }
    let held = rbac::rules_of(state, user, namespace);
    let granted = rules.iter().flat_map(rule::permissions);
    let mut missing = granted.filter(|permission| !held.iter().any(|rule| rule::allows(rule, permission)));
    let named: Vec<String> = missing.by_ref().take(NAMED_MAX).map(|one| short(&one)).collect();
    if named.is_empty() {
        return Ok(());
    }
    let more = if missing.next().is_some() { " and more" } else { "" };
    Err(format!(
        "user {:?} is attempting to grant RBAC permissions not currently held: {}{more}",
        user.name,
        named.join(", ")
    ))
}

fn short(permission: &Attributes) -> String {
    let Attributes {
        verb, group, path, ..
    } = permission;
    let dot = if group.is_empty() { "" } else { "." };
    format!("{verb} {path}{}{dot}{group}", permission.full_resource())
}
