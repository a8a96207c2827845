//! Helpers for all simulations.

use std::time::Duration;

use skep_api::{ConfigMap, ObjectKey, Time};
use skep_state::{Change, Entry, State};
use skep_test_net::wait_until;

use crate::hermetic;

/// The longest time for any operation once the failures have ended.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(120);

pub(crate) fn entry(request_id: &str, changes: impl IntoIterator<Item = Change>) -> Entry {
    Entry {
        request_id: request_id.to_owned(),
        sent: None,
        now: now(),
        changes: changes.into_iter().collect(),
    }
}

/// The wall clock.
pub(crate) fn now() -> Time {
    skep_test_kit::start().plus(hermetic::elapsed() + hermetic::ahead())
}

pub(crate) fn key(name: &str) -> ObjectKey {
    ObjectKey::new("default", name)
}

pub(crate) fn has(state: &State, name: &str) -> bool {
    state.get::<ConfigMap>(&key(name)).is_some()
}

/// Waits until a condition holds; panics with its name if it never does.
pub(crate) async fn until(what: &str, holds: impl AsyncFnMut() -> bool) {
    wait_until(TIMEOUT, what, holds).await;
}
