//! Several stores on a simulated network, which delays, loses, duplicates and reorders messages, and can be partitioned.

#![expect(clippy::unwrap_used, reason = "a test that fails says where")]

mod archive;
mod failover;
mod following;
mod members;
mod net;
mod once;
mod servers;

use std::time::Duration;

use skep_api::{ConfigMap, Object, ObjectKey};
use skep_state::{Change, Entry, Outcome, State};
use skep_store::{ProposeError, Store};
use skep_testkit::{config_map, noise, start};
use tokio::time::{Instant, sleep};

/// Timeout for all waits, also on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(60);

fn entry(request_id: &str, changes: impl IntoIterator<Item = Change>) -> Entry {
    Entry {
        request_id: request_id.to_owned(),
        sent: None,
        now: start(),
        changes: changes.into_iter().collect(),
    }
}

fn key(name: &str) -> ObjectKey {
    ObjectKey::new("default", name)
}

fn has(state: &State, name: &str) -> bool {
    state.get::<ConfigMap>(&key(name)).is_some()
}

/// Creates a config map with a text of this length.
async fn write(store: &Store, name: &str, bytes: usize) -> Result<Vec<Outcome>, ProposeError> {
    let object: Object = config_map(name).data("text", &noise(name, bytes)).object();
    store.propose(entry(name, [Change::create(object)])).await
}

/// Waits until a condition holds; panics with its name if it never does.
async fn until(what: &str, mut holds: impl AsyncFnMut() -> bool) {
    let deadline = Instant::now() + TIMEOUT;
    while !holds().await {
        assert!(Instant::now() < deadline, "it never came to this: {what}");
        sleep(Duration::from_millis(5)).await;
    }
}
