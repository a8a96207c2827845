//! Several stores on a simulated network, which delays, loses, duplicates and reorders messages, and can be partitioned.

mod archive;
mod failover;
mod following;
mod idempotence;
mod members;
mod reversion;
mod sites;

use skep_api::Object;
use skep_state::{Change, Entry, Outcome};
use skep_store::{ProposeError, Store};
use skep_test_kit::{config_map, noise, start};
use skep_test_net::{TIMEOUT, wait_until};

use super::{has, key};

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
async fn until(what: &str, holds: impl AsyncFnMut() -> bool) {
    wait_until(TIMEOUT, what, holds).await;
}
