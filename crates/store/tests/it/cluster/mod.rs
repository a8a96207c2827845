//! Several stores on a simulated network, which delays, loses, duplicates and reorders messages, and can be partitioned.

mod archive;
mod failover;
mod following;
mod idempotence;
mod members;
mod net;
mod servers;
mod sites;

use std::time::Duration;

use skep_api::Object;
use skep_state::{Change, Entry, Outcome};
use skep_store::{ProposeError, Store};
use skep_test_kit::{config_map, noise, start};
use tokio::time::{Instant, sleep};

use super::{has, key};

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
