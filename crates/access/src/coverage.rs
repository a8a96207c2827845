//! Compares the rights of two users.

use std::collections::BTreeSet;

use skep_api::{Kind, ObjectKey, PolicyRule, RoleBinding};
use skep_state::State;

use crate::{
    Attributes, User, allows, rbac,
    rule::{self, PERMISSIONS_MAX},
};

/// True if `wide` may do all that `narrow` may, in every namespace.
pub(crate) fn covers(state: &State, wide: &User, narrow: &User) -> bool {
    let may_become = |(namespace, name): (&str, &str)| {
        let account = ObjectKey::new(namespace, name);
        let request = Attributes::object("impersonate", Kind::ServiceAccount, &account);
        allows(state, wide, &request)
    };
    if wide.is_master() || wide.name == narrow.name || narrow.service_account().is_some_and(may_become) {
        return true;
    }
    let has_narrow = |binding: &&RoleBinding| {
        let mut subjects = binding.subjects.iter();
        subjects.any(|subject| rbac::includes(subject, &binding.metadata, narrow))
    };
    let holds_in = |namespace: &str| {
        let held = rbac::rules_of(state, wide, namespace);
        let wanted = rbac::rules_of(state, narrow, namespace);
        wanted.into_iter().all(|rule| is_held(&held, rule))
    };
    let bindings = state.list::<RoleBinding>(None).filter(has_narrow);
    let namespaces = bindings.map(|binding| binding.metadata.namespace.as_str());
    holds_in("") && BTreeSet::from_iter(namespaces).into_iter().all(holds_in)
}

/// Other URLs than resources do not count: no record leads a command to them.
fn is_held(held: &[&PolicyRule], wanted: &PolicyRule) -> bool {
    let is_allowed = |one: &Attributes| held.iter().any(|own| rule::allows(own, one));
    !wanted.non_resource_urls.is_empty()
        || held.contains(&wanted)
        || rule::size(wanted) <= PERMISSIONS_MAX && rule::permissions(wanted).iter().all(is_allowed)
}
