//! The privilege of a SecretStore: the servers connect to its provider.

use skep_api::{CustomObject, secret_operators::store_urls};
use skep_state::State;

use super::Privilege;
use crate::grants::{Grants, Setting};

/// True if the namespace does not let the servers connect to the store's provider.
pub fn exceeds_grants(state: &State, store: &CustomObject) -> bool {
    let grants = Grants::of(state, &store.metadata.namespace);
    store_urls(store)
        .iter()
        .any(|(_, url)| !grants.allows(Setting::Sources, url))
}

/// None once the real operator has taken over, which connects from its own pod.
pub(super) fn privileges(state: &State, store: &CustomObject) -> Vec<Privilege> {
    if state.served_operator_kind(store.kind).is_none() {
        return Vec::new();
    }
    let why = "the servers would connect to it from their own machines";
    store_urls(store)
        .into_iter()
        .map(|(field, url)| Privilege::new(Setting::Sources, &url, field, why.to_owned()))
        .collect()
}
