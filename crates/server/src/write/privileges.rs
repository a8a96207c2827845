//! Checks what a write gives an object beyond its namespace, by the rights of its author.

use skep_access::{Attributes, Caller, User, allows};
use skep_admission::privileges::{self, Request};
use skep_api::{
    CustomObject, Kind, Object,
    marks::UNREVIEWED,
    secret_operators::{OperatorKind, store_urls},
};
use skep_state::State;

use super::admission::not_admitted;
use crate::{failure::Failure, membership::Membership};

/// Returns warnings for the author. `live` is `None` for a new object.
pub(super) fn check(
    membership: &Membership,
    state: &State,
    caller: &Caller,
    live: Option<&Object>,
    new: &Object,
) -> Result<Vec<String>, Failure> {
    let kind = new.kind();
    if !privileges::concerns(new) {
        return Ok(Vec::new());
    }
    let ports = membership
        .addresses
        .iter()
        .filter(|address| address.starts_with("https://"));
    let api_ports: Vec<u16> = ports
        .filter_map(|address| address.rsplit(':').next()?.parse().ok())
        .collect();
    let request = Request {
        is_administrator: caller.is_controller || is_administrator(state, &caller.user, kind),
        api_ports: &api_ports,
    };
    privileges::check(state, request, live, new).map_err(|causes| not_admitted(kind, new.key(), causes))
}

/// True if objects of this kind that the user writes need no grant of their namespace.
pub(crate) fn is_administrator(state: &State, user: &User, kind: Kind) -> bool {
    // A binding within the namespace counts for neither: its subjects are the ones whom the boundary is for.
    let may = |verb: &str, kind: Kind| allows(state, user, &Attributes::collection(verb, kind, ""));
    may("patch", Kind::Namespace) || kind.namespaced() && may("create", kind)
}

/// The real operator connects from its own pod, so anybody may write its stores. skep must not serve those when it takes over again.
pub(super) fn mark_unreviewed(state: &State, caller: &Caller, live: Option<&Object>, new: &mut CustomObject) {
    let urls = |object: &Object| match object {
        Object::Custom(store) => store_urls(store),
        _ => Vec::new(),
    };
    if new.kind == OperatorKind::SecretStore.kind()
        && state.served_operator_kind(new.kind).is_none()
        && live.map(urls) != Some(store_urls(new))
        && privileges::exceeds_grants(state, new)
        && !is_administrator(state, &caller.user, new.kind)
    {
        new.metadata
            .annotations
            .insert(UNREVIEWED.to_owned(), "true".to_owned());
    }
}
