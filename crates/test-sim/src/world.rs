//! Helpers for all simulations.

use std::time::Duration;

use skep_api::{ConfigMap, ObjectKey, Time};
use skep_state::{Change, Entry, State};
use tokio::time::{Instant, sleep};

use crate::hermetic;

/// The longest time for any operation once the failures have ended.
const TIMEOUT: Duration = Duration::from_secs(120);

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
pub(crate) async fn until(what: &str, mut holds: impl AsyncFnMut() -> bool) {
    let deadline = Instant::now() + TIMEOUT;
    while !holds().await {
        assert!(Instant::now() < deadline, "it never came to this: {what}");
        sleep(Duration::from_millis(5)).await;
    }
}
