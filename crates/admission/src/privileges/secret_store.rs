//! The privilege of a SecretStore: the servers connect to its provider.

use skep_api::{
    CustomObject,
    secret_operators::{OperatorKind, store_urls},
};
use skep_state::State;

use super::Privilege;
use crate::grants::Setting;

/// None while the real operator is installed, which connects from its own pod.
pub(super) fn privileges(state: &State, store: &CustomObject) -> Vec<Privilege> {
    if OperatorKind::served(state.catalog(), store.kind).is_none() {
        return Vec::new();
    }
    let why = "the servers would connect to it from their own machines";
    store_urls(store)
        .into_iter()
        .map(|(field, url)| Privilege::new(Setting::Sources, &url, field, why.to_owned()))
        .collect()
}
