//! The task that works on the volumes which this node manages: each on its own, with back-off after failures.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use skep_agent_runtime::blocking::joined;
use skep_api::{PersistentVolume, StorageDriver, VolumeData};
use skep_observe_evidence::Part;
use skep_sys::Backoff;
use tokio::{task::JoinSet, time::Instant};

use super::{Storage, manage::manage, pause, strays};

const RETRY_MIN: Duration = Duration::from_secs(1);
const RETRY_MAX: Duration = Duration::from_secs(15);

/// A failing copy pauses pods each time.
const RETRY_PENDING_MAX: Duration = Duration::from_secs(300);

/// How often the engine's volumes are checked: `docker volume prune` removes those without a container.
const RECHECK_EVERY: Duration = Duration::from_secs(60);

/// The longest silence of the loop. At its start it removes the copies of interrupted backups, which may be large.
const SILENCE_MAX: Duration = Duration::from_mins(15);

/// The most volumes worked on concurrently.
const PARALLEL: usize = 16;

/// The last attempt on a volume.
struct Attempt {
    /// The generation and state that it was for.
    goal: (i64, VolumeData),
    is_running: bool,
    backoff: Backoff,
    is_rechecked: bool,
    /// `None` if it succeeded, and is not rechecked.
    again_at: Option<Instant>,
}

#[derive(Default)]
struct Reconciler {
    /// By uid.
    attempts: BTreeMap<String, Attempt>,
    tasks: JoinSet<(String, bool)>,
}

/// Runs for ever.
pub async fn reconcile(storage: Arc<Storage>) {
    let witness = storage
        .csi
        .health
        .evidence
        .witness(Part::Task, "volume management", SILENCE_MAX);
    pause::resume_paused(&storage).await;
    strays::remove_backups(&storage).await;
    let mut reconciler = Reconciler::default();
    let mut assigned = storage.assigned.subscribe();
    loop {
        witness.works();
        reconciler.start_due(&storage, &assigned.borrow_and_update());
        let due = reconciler
            .attempts
            .values()
            .filter_map(|attempt| attempt.again_at)
            .min();
        let due = due.filter(|_| reconciler.tasks.len() < PARALLEL);
        tokio::select! {
            biased;
            Some(done) = reconciler.tasks.join_next() => if let Some((uid, is_settled)) = joined(done) {
                reconciler.finish(&uid, is_settled);
            },
            _ = assigned.changed() => {}
            () = tokio::time::sleep_until(due.unwrap_or_else(Instant::now)), if due.is_some() => {}
            () = tokio::time::sleep(RECHECK_EVERY) => {}
        }
    }
}

impl Reconciler {
    fn start_due(&mut self, storage: &Arc<Storage>, volumes: &[Arc<PersistentVolume>]) {
        let own = volumes
            .iter()
            .filter(|volume| volume.manager() == Some(&storage.config.node_name));
        let own: BTreeMap<_, _> = own.map(|volume| (&volume.metadata.uid, volume)).collect();
        self.attempts
            .retain(|uid, attempt| attempt.is_running || own.contains_key(uid));
        for (uid, volume) in own {
            let goal = (volume.metadata.generation, volume.status.data);
            let longest = if goal.1 == VolumeData::Pending {
                RETRY_PENDING_MAX
            } else {
                RETRY_MAX
            };
            let backoff = match self.attempts.get(uid) {
                _ if self.tasks.len() >= PARALLEL => return,
                Some(last) if last.is_running => continue,
                Some(last) if last.goal == goal && last.again_at.is_none_or(|at| Instant::now() < at) => {
                    continue;
                }
                Some(last) if last.goal == goal => {
                    let mut backoff = last.backoff;
                    backoff.next_delay();
                    backoff
                }
                _ => Backoff::new(RETRY_MIN, longest),
            };
            self.attempts.insert(
                uid.clone(),
                Attempt {
                    goal,
                    is_running: true,
                    backoff,
                    is_rechecked: goal.1 == VolumeData::Provisioned
                        && matches!(volume.driver(), Some((StorageDriver::Docker, _))),
                    again_at: None,
                },
            );
            let storage = Arc::clone(storage);
            let volume = Arc::clone(volume);
            self.tasks
                .spawn(async move { (volume.metadata.uid.clone(), manage(&storage, &volume).await) });
        }
    }

    fn finish(&mut self, uid: &str, is_settled: bool) {
        if let Some(attempt) = self.attempts.get_mut(uid) {
            attempt.is_running = false;
            let wait = if is_settled {
                attempt.is_rechecked.then_some(RECHECK_EVERY)
            } else {
                Some(attempt.backoff.peek())
            };
            attempt.again_at = wait.map(|wait| Instant::now() + wait);
        }
    }
}
