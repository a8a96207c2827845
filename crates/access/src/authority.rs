//! Whose rights limit a command that acts on records: those of each author who may do less than the command's user.

use std::collections::BTreeSet;

use skep_api::{ClusterRoleBinding, Kind, Object, ObjectKey, RoleBinding, RoleRef, Subject};
use skep_state::State;

use crate::{Attributes, User, allows, authorship::author_of, coverage::covers, rbac, rule};

/// The most authors with different rights that are told apart.
const AUTHORS_MAX: usize = 8;

/// The most subjects that are compared for one command.
const CANDIDATES_MAX: usize = 1000;

/// A record that a command has read.
#[derive(Clone, Copy, Debug)]
pub struct Record<'a> {
    /// Secret or Application.
    pub kind: Kind,
    /// Its namespace and name.
    pub key: &'a ObjectKey,
    /// The object as the command has read it; `None` if it has changed since.
    pub object: Option<&'a Object>,
    /// True if it counts only with a known author: it has merely pointed the command at the other records.
    pub is_pointer: bool,
}

/// The users who have to be allowed each change that `caller` takes from these records; none if the caller gains nothing for them.
///
/// A record counts as its author's. Without a known author, it counts as the work of everybody who may write it now. Of two authors,
/// one who may do all that the other may is left out. If too many remain, the result is a user without any rights.
pub fn limiting_authors(state: &State, caller: &User, records: &[Record<'_>]) -> Vec<User> {
    let candidates =
        records.iter().flat_map(
            |record| match record.object.and_then(|object| author_of(state, object)) {
                Some(author) => vec![author],
                None if record.is_pointer => Vec::new(),
                None => writers(state, record),
            },
        );
    let mut seen = BTreeSet::new();
    let mut least: Vec<User> = Vec::new();
    for author in candidates {
        if !seen.insert((author.name.clone(), author.groups.clone())) {
            continue;
        }
        if seen.len() > CANDIDATES_MAX || least.len() > AUTHORS_MAX {
            return vec![User::anonymous()];
        }
        if !covers(state, &author, caller) && !least.iter().any(|other| covers(state, &author, other)) {
            least.retain(|other| !covers(state, other, &author));
            least.push(author);
        }
    }
    least
}

/// The subjects that may replace the record. Accounts that may do so in all namespaces are left out: they are operators, which can
/// get the token of any other account.
fn writers(state: &State, record: &Record<'_>) -> Vec<User> {
    let namespace = record.key.namespace.as_str();
    let lets_write = |role: &RoleRef| {
        let rules = rbac::rules_of_role(state, namespace, role).unwrap_or_default();
        ["update", "patch", "delete"].into_iter().any(|verb| {
            let request = Attributes::object(verb, record.kind, record.key);
            rules.iter().any(|rule| rule::allows(rule, &request))
        })
    };
    let local = state
        .list::<RoleBinding>(Some(namespace))
        .filter(|binding| lets_write(&binding.role_ref))
        .flat_map(|binding| &binding.subjects);
    let global = state
        .list::<ClusterRoleBinding>(None)
        .filter(|binding| lets_write(&binding.role_ref))
        .flat_map(|binding| &binding.subjects)
        .filter(|subject| subject.kind != Subject::SERVICE_ACCOUNT);
    let may_write = |user: &User| {
        ["update", "patch", "create"]
            .into_iter()
            .any(|verb| allows(state, user, &Attributes::object(verb, record.kind, record.key)))
    };
    let users = local.chain(global).map(|subject| user_of(subject, namespace));
    users.filter(may_write).collect()
}

/// For a group: a member that has no other rights.
fn user_of(subject: &Subject, namespace: &str) -> User {
    match (subject.kind.as_str(), subject.namespace.as_str()) {
        (Subject::GROUP, _) => User::new(
            format!("system:member-of:{}", subject.name),
            [subject.name.clone()],
        ),
        (Subject::SERVICE_ACCOUNT, "") => User::of_service_account(&ObjectKey::new(namespace, &subject.name)),
        (Subject::SERVICE_ACCOUNT, own) => User::of_service_account(&ObjectKey::new(own, &subject.name)),
        _ => User::new(&subject.name, []),
    }
}
