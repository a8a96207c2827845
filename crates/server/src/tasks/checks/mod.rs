//! Takes the measurements of rollouts' HTTP and Prometheus checks while this server leads.
//!
//! `skep_controllers::checks` decides what is asked and what the answers mean. Results go into the workload's status, where its
//! controller and the next leader find them.

mod request;

use std::{collections::BTreeSet, convert::Infallible, future::pending, sync::Arc, time::Duration};

use futures::future::join_all;
use skep_api::{Object, rollout::KINDS};
use skep_controllers::checks::{Due, Finding};
use skep_state::State;
use tokio::{sync::Semaphore, task::JoinSet, time::sleep};

use crate::{clock::now, core::Core};

/// The most measurements in flight.
const AT_ONCE: usize = 8;

/// Debounce of changes of the state, and the pause before a write is repeated.
const PAUSE: Duration = Duration::from_millis(200);

/// Runs until dropped.
pub(crate) async fn run_checks(core: &Arc<Core>) -> Infallible {
    let mut revisions = core.revisions();
    let permits = Arc::new(Semaphore::new(AT_ONCE));
    let (mut tasks, mut running) = (JoinSet::new(), BTreeSet::new());
    let mut seen = None;
    loop {
        revisions.borrow_and_update();
        for uid in checked(&core.view(), &mut seen) {
            if running.insert(uid.clone()) {
                tasks.spawn(follow(core.clone(), uid, permits.clone()));
            }
        }
        tokio::select! {
            changed = revisions.changed() => if changed.is_err() { return pending().await },
            Some(ended) = tasks.join_next() => {
                running.remove(&ended.expect("no check panics"));
                // The workload's next check may have begun while the task was ending.
                seen = None;
            }
        }
        sleep(PAUSE).await;
    }
}

/// The uids of the workloads that need a measurement and have changed after the revision `seen`, which is advanced.
fn checked(state: &State, seen: &mut Option<u64>) -> Vec<String> {
    let uid = |workload: &Arc<Object>| Due::of(workload).map(|_| workload.meta().uid.clone());
    match seen
        .replace(state.revision())
        .map(|seen| state.changes_since(seen))
    {
        Some(Ok(events)) => events.filter_map(|event| uid(event.after.as_ref()?)).collect(),
        Some(Err(_)) | None => KINDS
            .into_iter()
            .flat_map(|kind| state.objects(kind, None))
            .filter_map(uid)
            .collect(),
    }
}

/// Measures until the workload's check is over; returns its uid.
async fn follow(core: Arc<Core>, uid: String, permits: Arc<Semaphore>) -> String {
    /// The step may be promoted or aborted during a long interval.
    const LOOK_AGAIN: Duration = Duration::from_secs(1);
    let workload = || core.view().by_uid(&uid).cloned();
    while let Some(asked) = workload()
        && let Some(due) = Due::of(&asked)
    {
        let wait = due.wait(now());
        if !wait.is_zero() {
            sleep(wait.min(LOOK_AGAIN)).await;
            continue;
        }
        let permit = permits.acquire().await;
        let finding = measure(&core, &due, &asked).await;
        drop(permit);
        // Repeated after conflicts and errors: a failure must not get lost. Once it is counted, there is no change.
        while let Some(change) = workload().and_then(|workload| due.record(&workload, &finding, now())) {
            if let Err(failure) = core.propose("", vec![change]).await {
                tracing::warn!(workload = %asked.key(), why = tonic::Status::from(failure).message(), "a measurement was not recorded");
            }
            sleep(PAUSE).await;
        }
    }
    uid
}

async fn measure(core: &Arc<Core>, due: &Due, workload: &Object) -> Finding {
    let requests = match due.requests(&core.view(), workload) {
        Ok(requests) => requests,
        Err(finding) => return finding,
    };
    let answers = join_all(requests.iter().map(|request| request::send(core, request))).await;
    due.judge(&requests.into_iter().zip(answers).collect::<Vec<_>>())
}
