//! Role-based authorization: a request is allowed if any rule of any of the user's roles allows it.

use std::{fmt, sync::LazyLock};

use skep_api::{
    ClusterRole, ClusterRoleBinding, Kind, ObjectKey, ObjectMeta, PolicyRule, Role, RoleBinding, RoleRef,
    Subject,
};
use skep_state::State;

use crate::{Attributes, User, node, rule};

/// The roles that a refusal suggests, the weakest first.
const SUGGESTED: [&str; 6] = [
    "view",
    "edit",
    "admin",
    "system:monitoring",
    "skep:cluster-view",
    "cluster-admin",
];

static OF_MASTERS: LazyLock<Vec<PolicyRule>> = LazyLock::new(rule::everything);

pub(crate) static OF_ANYBODY: LazyLock<[PolicyRule; 1]> = LazyLock::new(|| {
    [rule::on_paths(
        "get",
        "/healthz /livez /readyz /version /version/",
    )]
});

pub(crate) static OF_AUTHENTICATED: LazyLock<[PolicyRule; 3]> = LazyLock::new(|| {
    [
        rule::on_paths("get", "/api /api/* /apis /apis/* /openapi /openapi/*"),
        rule::on_resources(
            "create",
            "authorization.k8s.io",
            "selfsubjectaccessreviews selfsubjectrulesreviews",
        ),
        rule::on_resources("create", "authentication.k8s.io", "selfsubjectreviews"),
    ]
});

/// Why a request is allowed.
#[derive(Clone, Copy, Debug)]
pub enum Grant<'a> {
    /// The user is in `system:masters`.
    Masters,
    /// The request needs no role: health, discovery, and reviews of one's own access.
    Basic,
    /// The user is a node, and one of its pods names the object.
    Node,
    /// This binding grants this role.
    Binding(&'a ObjectMeta, &'a RoleRef),
}

/// A refusal, which names the user, the request, and a role that would allow it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Denied(String);

/// Decides on a request.
///
/// # Errors
/// If no role of the user allows it.
pub fn authorize<'a>(state: &'a State, user: &'a User, request: &'a Attributes) -> Result<Grant<'a>, Denied> {
    find(state, user, request).ok_or_else(|| {
        let object = forbidden(request);
        let hint = hint(state, user, request);
        let omitted = if user.extra.contains_key(crate::user::GROUPS_OMITTED) {
            "; the identity provider has left the user's groups out of the token, as Entra ID does above 200: have it send \
             only the groups that are assigned to the application, or use its roles as the groups claim"
        } else {
            ""
        };
        Denied(format!("{object}: User {:?} cannot {request}{hint}{omitted}", user.name))
    })
}

/// As [`authorize`], without the reasons.
pub fn allows(state: &State, user: &User, request: &Attributes) -> bool {
    find(state, user, request).is_some()
}

pub(crate) fn find<'a>(state: &'a State, user: &'a User, request: &'a Attributes) -> Option<Grant<'a>> {
    if user.is_master() {
        return Some(Grant::Masters);
    }
    let namespace = if request.path.is_empty() {
        request.namespace.as_str()
    } else {
        ""
    };
    grants(state, user, namespace)
        .find(|(_, rules)| rules.iter().any(|rule| rule::allows(rule, request)))
        .map(|(grant, _)| grant)
        .or_else(|| node::allows(state, user, request).then_some(Grant::Node))
}

/// The user's rules in a namespace; at the cluster scope if that is empty.
pub(crate) fn rules_of<'a>(state: &'a State, user: &'a User, namespace: &'a str) -> Vec<&'a PolicyRule> {
    let is_basic = |rule: &PolicyRule| {
        OF_ANYBODY.contains(rule) || !user.is_anonymous() && OF_AUTHENTICATED.contains(rule)
    };
    // The standard bindings repeat the rules that need no role.
    grants(state, user, namespace)
        .flat_map(|(grant, rules)| {
            rules
                .iter()
                .filter(move |rule| matches!(grant, Grant::Basic) || !is_basic(rule))
        })
        .collect()
}

/// The rules of the role of a binding in `namespace`; `None` if the role does not exist.
pub(crate) fn rules_of_role<'a>(
    state: &'a State,
    namespace: &str,
    role: &RoleRef,
) -> Option<&'a [PolicyRule]> {
    if role.kind == Kind::Role.as_str() {
        return Some(&state.get::<Role>(&ObjectKey::new(namespace, &role.name))?.rules);
    }
    Some(&state.get::<ClusterRole>(&ObjectKey::cluster(&role.name))?.rules)
}

fn grants<'a>(
    state: &'a State,
    user: &'a User,
    namespace: &'a str,
) -> impl Iterator<Item = (Grant<'a>, &'a [PolicyRule])> {
    let built_in = [
        user.is_master().then(|| (Grant::Masters, &OF_MASTERS[..])),
        Some((Grant::Basic, &OF_ANYBODY[..])),
        (!user.is_anonymous()).then(|| (Grant::Basic, &OF_AUTHENTICATED[..])),
    ];
    let bound = bindings(state, user, namespace).filter_map(move |(binding, role)| {
        Some((
            Grant::Binding(binding, role),
            rules_of_role(state, &binding.namespace, role)?,
        ))
    });
    built_in.into_iter().flatten().chain(bound)
}

fn bindings<'a>(
    state: &'a State,
    user: &'a User,
    namespace: &'a str,
) -> impl Iterator<Item = (&'a ObjectMeta, &'a RoleRef)> {
    let local = (!namespace.is_empty()).then(|| state.list::<RoleBinding>(Some(namespace)));
    let local = local
        .into_iter()
        .flatten()
        .map(|one| (&one.metadata, &one.subjects, &one.role_ref));
    let global = state
        .list::<ClusterRoleBinding>(None)
        .map(|one| (&one.metadata, &one.subjects, &one.role_ref));
    local
        .chain(global)
        .filter(move |(binding, subjects, _)| subjects.iter().any(|subject| includes(subject, binding, user)))
        .map(|(binding, _, role)| (binding, role))
}

pub(crate) fn includes(subject: &Subject, binding: &ObjectMeta, user: &User) -> bool {
    match subject.kind.as_str() {
        Subject::USER => subject.name == user.name,
        Subject::GROUP => user.is_in(&subject.name),
        Subject::SERVICE_ACCOUNT => {
            let namespace = if subject.namespace.is_empty() {
                &binding.namespace
            } else {
                &subject.namespace
            };
            user.service_account() == Some((namespace.as_str(), subject.name.as_str()))
        }
        _ => false,
    }
}

fn forbidden(request: &Attributes) -> String {
    let Attributes {
        resource,
        group,
        name,
        ..
    } = request;
    let dot = if group.is_empty() { "" } else { "." };
    match (resource.as_str(), name.as_str()) {
        ("", _) => "forbidden".to_owned(),
        (_, "") => format!("{resource}{dot}{group} is forbidden"),
        _ => format!("{resource}{dot}{group} {name:?} is forbidden"),
    }
}

/// Suggests default roles only: the user may not be allowed to know of others.
fn hint(state: &State, user: &User, request: &Attributes) -> String {
    let would_do = SUGGESTED.into_iter().find(|name| {
        let role = state.get::<ClusterRole>(&ObjectKey::cluster(*name));
        role.is_some_and(|role| role.rules.iter().any(|rule| rule::allows(rule, request)))
    });
    let binding = if request.namespace.is_empty() {
        Kind::ClusterRoleBinding
    } else {
        Kind::RoleBinding
    };
    let would_do = would_do.map(|role| format!("; a {binding} to the ClusterRole {role:?} would allow it"));
    let dangling = bindings(state, user, &request.namespace)
        .find(|(binding, role)| rules_of_role(state, &binding.namespace, role).is_none())
        .map(|(_, role)| {
            format!(
                "; the user is bound to the {} {:?}, which does not exist",
                role.kind, role.name
            )
        });
    dangling.into_iter().chain(would_do).collect()
}

impl fmt::Display for Grant<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Masters => f.write_str("allowed for the group system:masters"),
            Self::Basic => f.write_str("allowed without a role"),
            Self::Node => f.write_str("allowed for a node whose pod names the object"),
            Self::Binding(binding, role) => {
                let kind = if binding.namespace.is_empty() {
                    Kind::ClusterRoleBinding
                } else {
                    Kind::RoleBinding
                };
                write!(
                    f,
                    "allowed by {kind} \"{}\" of {} {:?}",
                    binding.key(),
                    role.kind,
                    role.name
                )
            }
        }
    }
}
