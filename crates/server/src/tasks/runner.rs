//! The one loop of the leader's tasks: follows the state, starts what is due, and records how it went.

use std::{
    collections::BTreeMap,
    convert::Infallible,
    fmt::Debug,
    future::pending,
    pin::pin,
    sync::{Arc, Mutex, OnceLock},
    time::Duration,
};

use futures::future::BoxFuture;
use skep_api::{Kind, ObjectKey};
use skep_controllers::{Step, incidents};
use skep_proto::Part;
use skep_state::State;
use skep_sys::Locked;
use tokio::{
    task::JoinSet,
    time::{Instant, sleep, timeout},
};

use super::journal::Journal;
use crate::{
    failure::Failure,
    replica::Replica,
    shares::{Quota, Shares},
};

/// A run counts as hung after this many budgets.
const HUNG_BUDGETS: u32 = 5;

/// Background work of the leader, one key at a time.
pub(super) trait Task: Send + Sync + 'static {
    /// The label `task` in `/metrics` and in the log.
    const NAME: &'static str;
    /// The most keys that are worked on at once.
    const CONCURRENCY: usize = 1;
    /// Divides the runs among the namespaces of their keys, in place of `CONCURRENCY`: for runs that wait on a user's remote.
    const QUOTA: Option<Quota> = None;
    /// How long further changes of the state are awaited after one.
    const DEBOUNCE: Duration = Duration::ZERO;
    /// A run that takes longer is logged and counted, and later a finding; it is not stopped. `None` for runs that last as long as their object.
    const BUDGET: Option<Duration> = Some(Duration::from_secs(60));

    /// Decides what is due; [`KeyedQueue`](super::queue::KeyedQueue) for most tasks.
    type Queue: Queue;

    /// An empty queue.
    fn queue(&self) -> Self::Queue;

    /// Does what there is to do for one key; idempotent. It is dropped when the leadership ends.
    fn reconcile(&self, key: Key<Self>) -> impl Future<Output = Result<Outcome<Self>, Failure>> + Send;
}

pub(super) type Key<T> = <<T as Task>::Queue as Queue>::Key;
pub(super) type Outcome<T> = <<T as Task>::Queue as Queue>::Outcome;

/// The keys of a task that are due. A key is handed out once at a time.
pub(super) trait Queue: Send {
    type Key: TaskKey;
    type Outcome: Send + 'static;

    /// Processes the changes since the last call; all objects at the first.
    fn follow(&mut self, state: &State);

    /// The next key that is due; it counts as running until [`Queue::done`].
    fn take(&mut self) -> Option<Self::Key>;

    /// The time until a key becomes due without a change of the state.
    fn next_in(&self) -> Option<Duration>;

    /// Ends a run; `None` if it failed.
    fn done(&mut self, key: Self::Key, outcome: Option<Self::Outcome>);
}

/// The key of a run: nothing, a uid, or a kind and a name.
pub(super) trait TaskKey: Clone + Debug + Ord + Send + Sync + 'static {
    /// The object that is set aside if runs panic, as the kind and key of a [`Step`].
    fn subject(&self) -> (Option<Kind>, Option<ObjectKey>);
}

impl TaskKey for () {
    fn subject(&self) -> (Option<Kind>, Option<ObjectKey>) {
        (None, None)
    }
}

impl TaskKey for String {
    fn subject(&self) -> (Option<Kind>, Option<ObjectKey>) {
        (None, Some(ObjectKey::cluster(self)))
    }
}

impl TaskKey for (Kind, ObjectKey) {
    fn subject(&self) -> (Option<Kind>, Option<ObjectKey>) {
        (Some(self.0), Some(self.1.clone()))
    }
}

/// Runs tasks, and keeps their results for `/metrics`.
pub(crate) struct Runner {
    replica: Arc<Replica>,
    journal: OnceLock<Arc<Journal>>,
    results: Mutex<BTreeMap<&'static str, Results>>,
}

/// The runs of one task since this server started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Results {
    pub runs: u64,
    pub failures: u64,
    pub over_budget: u64,
    pub last_failed: bool,
    pub last_duration: Duration,
}

impl Runner {
    pub(crate) fn new(replica: Arc<Replica>) -> Self {
        Self {
            replica,
            journal: OnceLock::new(),
            results: Mutex::default(),
        }
    }

    /// Has the panics of later runs recorded.
    pub(super) fn keep_journal(&self, journal: &Arc<Journal>) {
        self.journal.get_or_init(|| journal.clone());
    }

    /// By the task's name; only tasks that have run.
    pub(crate) fn results(&self) -> BTreeMap<&'static str, Results> {
        self.results.locked().clone()
    }

    /// Runs a task until the future is dropped.
    pub(super) fn run<T: Task>(self: &Arc<Self>, task: T) -> BoxFuture<'_, Infallible> {
        Box::pin(self.drive(Arc::new(task)))
    }

    async fn drive<T: Task>(self: &Arc<Self>, task: Arc<T>) -> Infallible {
        let mut revisions = self.replica.revisions();
        let mut queue = task.queue();
        let mut running = JoinSet::new();
        let shares = T::QUOTA.map(|quota| Arc::new(Shares::new(quota)));
        let concurrency = T::QUOTA.map_or(T::CONCURRENCY, |_| usize::MAX);
        loop {
            revisions.mark_unchanged();
            queue.follow(&self.replica.view());
            while running.len() < concurrency
                && let Some(key) = queue.take()
            {
                running.spawn(self.clone().reconcile(task.clone(), key, shares.clone()));
            }
            let timer = queue.next_in().filter(|_| running.len() < concurrency);
            tokio::select! {
                biased;
                Some(ended) = running.join_next() => match ended {
                    Ok((key, outcome)) => queue.done(key, outcome),
                    // The runtime is shutting down: a panic would have ended the process.
                    Err(error) if error.is_cancelled() => pending().await,
                    Err(error) => std::panic::resume_unwind(error.into_panic()),
                },
                changed = revisions.changed() => if changed.is_err() { pending().await },
                () = sleep(timer.unwrap_or_default()), if timer.is_some() => continue,
            }
            if !T::DEBOUNCE.is_zero() {
                sleep(T::DEBOUNCE).await;
            }
        }
    }

    async fn reconcile<T: Task>(
        self: Arc<Self>,
        task: Arc<T>,
        key: Key<T>,
        shares: Option<Arc<Shares<String>>>,
    ) -> (Key<T>, Option<Outcome<T>>) {
        let (kind, subject) = key.subject();
        let namespace = subject.as_ref().map(|subject| subject.namespace.clone());
        let _share = match &shares {
            Some(shares) => Some(shares.take(namespace.unwrap_or_default()).await),
            None => None,
        };
        let step = Step {
            task: T::NAME,
            kind,
            key: subject.as_ref(),
        };
        // Backs off like a failure, and so runs soon after it is released.
        if incidents::is_set_aside(&self.replica.view(), step) {
            return (key, None);
        }
        let began = Instant::now();
        let evidence = &self.replica.evidence;
        // Silent until the run ends: one that hangs becomes a finding.
        let _witness = T::BUDGET.map(|budget| evidence.witness(Part::Task, T::NAME, budget * HUNG_BUDGETS));
        let run = Box::pin(task.reconcile(key.clone()));
        let mut run = pin!(async {
            match self.journal.get() {
                Some(journal) => journal.attribute(step, run).await,
                None => run.await,
            }
        });
        let result = match timeout(T::BUDGET.unwrap_or(Duration::MAX), &mut run).await {
            Ok(result) => result,
            Err(_) => {
                tracing::warn!(task = T::NAME, ?key, "a run exceeds its time budget");
                self.record(T::NAME, |results| results.over_budget += 1);
                run.await
            }
        };
        self.record(T::NAME, |results| {
            results.runs += 1;
            results.failures += u64::from(result.is_err());
            results.last_failed = result.is_err();
            results.last_duration = began.elapsed();
        });
        let outcome = result.map_err(|failure| {
            let why = tonic::Status::from(failure);
            tracing::warn!(task = T::NAME, ?key, why = why.message(), "cannot reconcile");
        });
        (key, outcome.ok())
    }

    fn record(&self, task: &'static str, change: impl FnOnce(&mut Results)) {
        change(self.results.locked().entry(task).or_default());
    }
}
