//! [`Reach`]: the most that a user may do anywhere. It decides whether a body is read whose content names the exact permission.

use skep_api::{ClusterRoleBinding, PolicyRule, RoleBinding};
use skep_state::State;

use crate::{
    Attributes, User, allows,
    rbac::{OF_AUTHENTICATED, includes, rules_of_role},
};

/// The strongest of a user's permissions, in any namespace. The rules that need no role do not count.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reach {
    /// No object.
    Nothing,
    /// May get, list or watch some objects.
    Reads,
    /// Has another verb, on a resource or a path.
    Writes,
}

impl Reach {
    /// Looks at every binding of the cluster.
    pub fn of(state: &State, user: &User) -> Self {
        if user.is_master() {
            return Self::Writes;
        }
        let global = state
            .list::<ClusterRoleBinding>(None)
            .map(|one| (&one.metadata, &one.subjects, &one.role_ref));
        let local = state
            .list::<RoleBinding>(None)
            .map(|one| (&one.metadata, &one.subjects, &one.role_ref));
        global
            .chain(local)
            .filter(|(binding, subjects, _)| subjects.iter().any(|subject| includes(subject, binding, user)))
            .filter_map(|(binding, _, role)| rules_of_role(state, &binding.namespace, role))
            .flatten()
            .map(Self::of_rule)
            .max()
            .unwrap_or(Self::Nothing)
    }

    fn of_rule(rule: &PolicyRule) -> Self {
        let is_read = |verb: &String| matches!(verb.as_str(), "get" | "list" | "watch");
        if OF_AUTHENTICATED.contains(rule) {
            Self::Nothing
        } else if !rule.verbs.iter().all(is_read) {
            Self::Writes
        } else if rule.resources.is_empty() {
            Self::Nothing
        } else {
            Self::Reads
        }
    }
}

/// True if the user may do everything with every resource, as `cluster-admin` may.
pub fn is_administrator(state: &State, user: &User) -> bool {
    allows(state, user, &Attributes::resource("*", "*", "*"))
}
