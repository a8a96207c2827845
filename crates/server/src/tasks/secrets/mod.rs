//! Syncs ExternalSecrets and SealedSecrets, and reminds of old Secrets. The logic is in `skep_server_secrets`.

mod sync;
mod transport;

use std::{sync::Arc, time::Duration};

use skep_api::{Kind, ObjectKey};
use skep_server_secrets::{LocalSources, Schedule, Sources};
use skep_state::State;

use self::sync::{RETRY_MIN, SyncOutcome};
use crate::{
    clock::now,
    failure::Failure,
    replica::Replica,
    shares::Quota,
    streams::Streams,
    tasks::{
        queue::until,
        runner::{Queue, Task},
    },
};

pub(super) struct SecretSync {
    replica: Arc<Replica>,
    sources: Sources,
}

impl SecretSync {
    pub(super) fn new(streams: &Arc<Streams>, local: LocalSources) -> Self {
        Self {
            replica: streams.replica.clone(),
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

    type Queue = Schedule;

    fn queue(&self) -> Self::Queue {
        Schedule::default()
    }

    async fn reconcile(&self, (kind, key): (Kind, ObjectKey)) -> Result<SyncOutcome, Failure> {
        sync::reconcile_secret(&self.replica, &self.sources, kind, &key).await
    }
}

/// Unlike a `KeyedQueue`, it does not wake an object for the Secret that the object has just written.
impl Queue for Schedule {
    type Key = (Kind, ObjectKey);
    type Outcome = SyncOutcome;

    fn follow(&mut self, state: &State) {
        Schedule::follow(self, state, now());
    }

    fn take(&mut self) -> Option<Self::Key> {
        Schedule::take(self, now())
    }

    fn next_in(&self) -> Option<Duration> {
        self.next_at().map(|at| until(at, now()))
    }

    fn done(&mut self, key: Self::Key, outcome: Option<SyncOutcome>) {
        let SyncOutcome { written, again_in } = outcome.unwrap_or(SyncOutcome {
            written: None,
            again_in: Some(RETRY_MIN),
        });
        Schedule::done(self, key, written, again_in.map(|pause| now().plus(pause)), now());
    }
}
