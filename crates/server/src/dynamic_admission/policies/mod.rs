//! Admission policies: expressions that change or refuse the requests which their bindings select.

pub(super) mod mutating;
mod selection;
pub(super) mod validating;

use skep_state::State;

pub(crate) use self::selection::Selection;
use super::request::Request;

/// The selections of all bound policies whose rules match a request.
pub(crate) fn selections(state: &State, request: &Request<'_>) -> Vec<Selection> {
    let mutating = mutating::bound(state, request)
        .into_iter()
        .map(|one| one.selection);
    let validating = validating::bound(state, request)
        .into_iter()
        .map(|one| one.selection);
    mutating.chain(validating).collect()
}
