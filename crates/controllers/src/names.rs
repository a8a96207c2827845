//! Names for objects that controllers make.

use std::collections::BTreeSet;

use skep_api::{
    Kind, ObjectKey, ObjectMeta,
    hash::{fnv, word},
};
use skep_state::State;

/// Names that look random and are made from the state: the same state gives the same names. They begin with the owner's.
pub(crate) fn fresh_names(state: &State, kind: Kind, owner: &ObjectMeta, count: usize) -> Vec<String> {
    names_after(state, kind, owner, std::iter::repeat_n(owner.name.clone(), count))
}

/// As [`fresh_names`], one for each of these beginnings.
pub(crate) fn names_after(
    state: &State,
    kind: Kind,
    owner: &ObjectMeta,
    beginnings: impl Iterator<Item = String>,
) -> Vec<String> {
    let mut names = Vec::new();
    let mut given = BTreeSet::new();
    let revision = state.revision().to_le_bytes();
    let mut attempts = 0_u64..;
    for beginning in beginnings {
        let attempt = |attempt: u64| {
            let hash = fnv(&[owner.uid.as_bytes(), &revision, &attempt.to_le_bytes()]);
            format!("{beginning}-{}", word(hash, 5))
        };
        let is_free = |name: &String| {
            let key = ObjectKey::new(&owner.namespace, name);
            !given.contains(name) && state.object(kind, &key).is_none()
        };
        let name = attempts.by_ref().map(attempt).find(is_free);
        given.extend(name.clone());
        names.extend(name);
    }
    names
}
