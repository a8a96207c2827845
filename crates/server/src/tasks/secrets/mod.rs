//! Syncs ExternalSecrets and SealedSecrets, and reminds of old Secrets. The logic is in `skep_server_secrets`.

mod sync;
mod transport;

use std::{sync::Arc, time::Duration};

use skep_api::{Kind, ObjectKey};
use skep_server_secrets::{LocalSources, Schedule, Sources};
use skep_state::State;
use tokio::time::Instant;

use self::sync::{RETRY_MIN, SyncOutcome};
use crate::{
    clock::{StepDetector, now, until},
    failure::Failure,
    shares::Quota,
    streams::Streams,
    tasks::runner::{Queue, Task},
};

pub(super) struct SecretSync {
    streams: Arc<Streams>,
    sources: Sources,
}

impl SecretSync {
    pub(super) fn new(streams: &Arc<Streams>, local: LocalSources) -> Self {
        Self {
            streams: streams.clone(),
            sources: Sources::new(local, Box::new(transport::Outbound(streams.clone()))),
        }
    }
}

impl Task for SecretSync {
    const NAME: &'static str = "secrets";
    const QUOTA: Option<Quota> = Some(Quota {
        common: 16,
        of_each: 8,
        spare: 48,
    });

    type Queue = SyncQueue;

    fn queue(&self) -> Self::Queue {
        SyncQueue::default()
    }

    async fn reconcile(&self, (kind, key): (Kind, ObjectKey)) -> Result<SyncOutcome, Failure> {
        sync::reconcile_secret(&self.streams, &self.sources, kind, &key).await
    }
}

/// Unlike a `KeyedQueue`, it does not wake an object for the Secret that the object has just written.
#[derive(Default)]
pub(super) struct SyncQueue {
    schedule: Schedule,
    clock: StepDetector,
}

impl Queue for SyncQueue {
    type Key = (Kind, ObjectKey);
    type Outcome = SyncOutcome;

    fn follow(&mut self, state: &State) {
        if self.clock.has_stepped(now(), Instant::now()) {
            self.schedule.resync();
        }
        self.schedule.follow(state, now());
    }

    fn take(&mut self) -> Option<Self::Key> {
        self.schedule.take(now())
    }

    fn next_in(&self) -> Option<Duration> {
        self.schedule.next_at().map(|at| until(at, now()))
    }

    fn done(&mut self, key: Self::Key, outcome: Option<SyncOutcome>) {
        let SyncOutcome { written, again_in } = outcome.unwrap_or(SyncOutcome {
            written: None,
            again_in: Some(RETRY_MIN),
        });
        self.schedule
            .done(key, written, again_in.map(|pause| now().plus(pause)), now());
    }
}

#[cfg(test)]
mod tests {
    use skep_api::{ExternalSecret, ObjectMeta};
    use skep_state::{Change, Entry};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_secret_is_refreshed_after_the_clock_is_set_back() {
        let meta = |namespace: &str| ObjectMeta {
            namespace: namespace.into(),
            name: "shop".into(),
            uid: format!("{namespace}/shop"),
            ..ObjectMeta::default()
        };
        let namespace = skep_api::Namespace {
            metadata: meta(""),
            ..Default::default()
        };
        let external = ExternalSecret {
            metadata: meta("shop"),
            ..Default::default()
        };
        let mut state = State::default();
        state.apply(&Entry {
            request_id: String::new(),
            sent: None,
            now: now(),
            changes: vec![Change::create(namespace), Change::create(external)],
        });
        let mut queue = SyncQueue::default();
        queue.follow(&state);
        let key = queue.take().unwrap();
        let outcome = SyncOutcome {
            written: None,
            again_in: Some(Duration::from_hours(1)),
        };
        queue.done(key.clone(), Some(outcome));
        queue.follow(&state);
        assert_eq!(queue.take(), None);
        // Only the monotonic clock advances.
        tokio::time::advance(Duration::from_hours(2)).await;
        queue.follow(&state);
        assert_eq!(queue.take(), Some(key));
    }
}
