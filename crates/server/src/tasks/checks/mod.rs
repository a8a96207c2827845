//! Takes the measurements of rollouts' HTTP and Prometheus checks while this server leads.
//!
//! `skep_controllers::checks` builds the queries and evaluates the responses. Results go into the workload's status, where its
//! controller and the next leader find them.

mod request;

use std::{sync::Arc, time::Duration};

use futures::future::join_all;
use skep_api::{Object, rollout::KINDS};
use skep_controllers::checks::{Due, Finding};
use skep_state::{State, StateEvent};
use tokio::time::sleep;

use crate::{
    clock::now,
    failure::Failure,
    shares::{Quota, Shares},
    streams::Streams,
    tasks::{
        queue::{KeyedQueue, Requeue, WakeFilter},
        runner::Task,
    },
};

/// The measurements in flight, by namespace.
const MEASUREMENTS: Quota = Quota {
    common: 8,
    of_each: 6,
    spare: 24,
};

/// Debounce of changes of the state, and the pause before a write is repeated.
const PAUSE: Duration = Duration::from_millis(200);

pub(super) struct Checks {
    streams: Arc<Streams>,
    shares: Shares<String>,
}

/// Wakes the uids of the workloads that need a measurement.
pub(super) struct Checked;

impl Checks {
    pub(super) fn new(streams: Arc<Streams>) -> Self {
        Self {
            streams,
            shares: Shares::new(MEASUREMENTS),
        }
    }
}

impl Task for Checks {
    const NAME: &'static str = "rollout-checks";
    const CONCURRENCY: usize = usize::MAX;
    const DEBOUNCE: Duration = PAUSE;
    const BUDGET: Option<Duration> = None;

    type Queue = KeyedQueue<Checked>;

    fn queue(&self) -> Self::Queue {
        KeyedQueue::new(Checked)
    }

    async fn reconcile(&self, uid: String) -> Result<Requeue, Failure> {
        follow(&self.streams, &uid, &self.shares).await;
        Ok(Requeue::OnChange)
    }
}

impl WakeFilter for Checked {
    type Key = String;

    fn all(&self, state: &State) -> Vec<String> {
        let workloads = KINDS.into_iter().flat_map(|kind| state.objects(kind, None));
        workloads.filter_map(|workload| checked(workload)).collect()
    }

    fn woken_by(&self, _: &State, event: &StateEvent) -> Vec<String> {
        Vec::from_iter(event.after.as_deref().and_then(checked))
    }
}

fn checked(workload: &Object) -> Option<String> {
    Due::of(workload).map(|_| workload.meta().uid.clone())
}

/// Measures until the workload's check is over.
async fn follow(streams: &Arc<Streams>, uid: &str, shares: &Shares<String>) {
    /// The step may be promoted or aborted during a long interval.
    const RECHECK_INTERVAL: Duration = Duration::from_secs(1);
    let workload = || streams.replica.view().by_uid(uid).cloned();
    while let Some(observed) = workload()
        && let Some(due) = Due::of(&observed)
    {
        let wait = due.wait(now());
        if !wait.is_zero() {
            sleep(wait.min(RECHECK_INTERVAL)).await;
            continue;
        }
        let share = shares.take(observed.meta().namespace.clone()).await;
        let finding = measure(streams, &due, &observed).await;
        drop(share);
        // Repeated after conflicts and errors: a failure must not get lost. Once it is counted, there is no change.
        while let Some(change) = workload().and_then(|workload| due.record(&workload, &finding, now())) {
            if let Err(failure) = streams.replica.propose("", vec![change]).await {
                tracing::warn!(workload = %observed.key(), why = tonic::Status::from(failure).message(), "cannot record a rollout check");
            }
            sleep(PAUSE).await;
        }
    }
}

async fn measure(streams: &Arc<Streams>, due: &Due, workload: &Object) -> Finding {
    let requests = match due.requests(&streams.replica.view(), workload) {
        Ok(requests) => requests,
        Err(finding) => return finding,
    };
    let answers = join_all(requests.iter().map(|request| request::send(streams, request))).await;
    due.judge(&requests.into_iter().zip(answers).collect::<Vec<_>>())
}
