//! Frees the memory of past changes some time after they were applied. Without writes, no timer runs.

use std::{sync::Arc, time::Duration};

use crate::{blocking::blocking, machine::Shared};

/// Longer than the minute between two bookmarks, from which a watch resumes.
const AGE_MIN: Duration = Duration::from_secs(75);

/// Runs until the store is shut down.
pub(crate) async fn shrink_after_writes(shared: Arc<Shared>) {
    let mut revisions = shared.revisions();
    // The start has replayed the log.
    revisions.mark_changed();
    while revisions.changed().await.is_ok() {
        let revision = *revisions.borrow_and_update();
        tokio::time::sleep(AGE_MIN).await;
        let shared = shared.clone();
        // Two steps, since a write is more likely to overtake the slower one.
        let shrunk = blocking(move || {
            shared.shrink(|state| state.shrink_history(revision));
            shared.shrink(|state| {
                state.pack_answers();
            });
        });
        if shrunk.await.is_err() {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use skep_state::{Change, Entry, State};
    use skep_test_kit::{config_map, namespace, start};

    use super::*;
    use crate::numbers::Numbers;

    #[tokio::test(start_paused = true)]
    async fn an_idle_store_gives_up_most_of_its_history_once_that_is_old() {
        let text = "x".repeat(300_000);
        let mut changes = vec![Change::create(namespace("default"))];
        changes
            .extend((0..20).map(|number| Change::create(config_map(&format!("m{number}")).data("k", &text))));
        let mut state = State::default();
        state.apply_owned(Entry {
            request_id: String::new(),
            sent: None,
            now: start(),
            changes,
        });
        let shared = Arc::new(Shared::new(state.clone(), Numbers::default(), 1));
        tokio::spawn(shrink_after_writes(shared.clone()));
        let oldest = || {
            shared
                .view()
                .changes_since(0)
                .err()
                .map(|compacted| compacted.oldest)
        };
        tokio::time::sleep(AGE_MIN / 2).await;
        assert_eq!(oldest(), None);
        tokio::time::sleep(AGE_MIN).await;
        assert_eq!(oldest(), Some(15));
        assert!(shared.state() == state);
    }
}
