//! [`KeyedQueue`]: keys that changes of the state wake, with timers and back-off.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use skep_api::Time;
use skep_state::{State, StateEvent};
use skep_sys::Backoff;
use tokio::time::Instant;

use super::runner::{Queue, TaskKey};
use crate::clock::{StepDetector, now, until};

/// Between the attempts of a key that fails.
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(5));

/// Decides which keys a change concerns.
pub(super) trait WakeFilter: Send {
    type Key: TaskKey;

    /// The keys to run at the start, when changes were missed, and after a step of the wall clock.
    fn all(&self, state: &State) -> Vec<Self::Key>;

    /// The keys to run after this change.
    fn woken_by(&self, state: &State, event: &StateEvent) -> Vec<Self::Key>;
}

/// The filter of a task without keys, which runs after each change that the function accepts.
pub(super) struct When(pub fn(&StateEvent) -> bool);

/// When a key runs again, unless a change wakes it before.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Requeue {
    OnChange,
    After(Duration),
    At(Time),
}

/// A key that is woken while it runs is run once more afterwards.
pub(super) struct KeyedQueue<F: WakeFilter> {
    filter: F,
    /// The revision up to which changes were followed.
    seen: Option<u64>,
    clock: StepDetector,
    ready: BTreeSet<F::Key>,
    running: BTreeSet<F::Key>,
    timers: BTreeMap<F::Key, Timer>,
    failing: BTreeMap<F::Key, Backoff>,
}

#[derive(Clone, Copy)]
enum Timer {
    Monotonic(Instant),
    Wall(Time),
}

impl<F: WakeFilter> KeyedQueue<F> {
    pub(super) fn new(filter: F) -> Self {
        Self {
            filter,
            seen: None,
            clock: StepDetector::default(),
            ready: BTreeSet::new(),
            running: BTreeSet::new(),
            timers: BTreeMap::new(),
            failing: BTreeMap::new(),
        }
    }
}

impl<F: WakeFilter> Queue for KeyedQueue<F> {
    type Key = F::Key;
    type Outcome = Requeue;

    fn follow(&mut self, state: &State) {
        if self.clock.has_stepped(now(), Instant::now()) {
            self.ready.extend(self.filter.all(state));
        }
        match self
            .seen
            .replace(state.revision())
            .map(|seen| state.changes_since(seen))
        {
            Some(Ok(events)) => self
                .ready
                .extend(events.flat_map(|event| self.filter.woken_by(state, event))),
            Some(Err(_)) | None => self.ready.extend(self.filter.all(state)),
        }
    }

    fn take(&mut self) -> Option<F::Key> {
        let instant = Instant::now();
        let time = now();
        let due = self
            .timers
            .extract_if(.., |_, timer| timer.left(instant, time).is_zero());
        self.ready.extend(due.map(|(key, _)| key));
        let key = self.ready.difference(&self.running).next()?.clone();
        self.ready.remove(&key);
        self.timers.remove(&key);
        self.running.insert(key.clone());
        Some(key)
    }

    fn next_in(&self) -> Option<Duration> {
        let instant = Instant::now();
        let time = now();
        self.timers.values().map(|timer| timer.left(instant, time)).min()
    }

    fn done(&mut self, key: F::Key, outcome: Option<Requeue>) {
        self.running.remove(&key);
        let again = match outcome {
            Some(again) => {
                self.failing.remove(&key);
                again
            }
            None => Requeue::After(self.failing.entry(key.clone()).or_insert(BACKOFF).next_delay()),
        };
        let timer = match again {
            Requeue::OnChange => return,
            Requeue::After(delay) => Timer::Monotonic(Instant::now() + delay),
            Requeue::At(time) => Timer::Wall(time),
        };
        self.timers.insert(key, timer);
    }
}

impl Timer {
    fn left(self, instant: Instant, time: Time) -> Duration {
        match self {
            Self::Monotonic(at) => at.saturating_duration_since(instant),
            Self::Wall(at) => until(at, time),
        }
    }
}

impl WakeFilter for When {
    type Key = ();

    fn all(&self, _: &State) -> Vec<()> {
        vec![()]
    }

    fn woken_by(&self, _: &State, event: &StateEvent) -> Vec<()> {
        Vec::from_iter((self.0)(event).then_some(()))
    }
}

#[cfg(test)]
mod tests {
    use skep_api::{ConfigMap, Kind, Namespace, ObjectMeta};
    use skep_state::{Change, Entry};
    use tokio::time::advance;

    use super::*;

    fn create(state: &mut State, object: impl Into<skep_api::Object>) {
        let entry = Entry {
            request_id: String::new(),
            sent: None,
            now: now(),
            changes: vec![Change::create(object)],
        };
        state.apply(&entry).pop().unwrap().unwrap();
    }

    fn meta(namespace: &str, name: &str) -> ObjectMeta {
        ObjectMeta {
            namespace: namespace.into(),
            name: name.into(),
            uid: name.into(),
            ..ObjectMeta::default()
        }
    }

    /// A queue that config maps wake, with its first run started.
    fn started(state: &State) -> KeyedQueue<When> {
        let mut queue = KeyedQueue::new(When(|event| event.kind == Kind::ConfigMap));
        queue.follow(state);
        assert_eq!(queue.take(), Some(()));
        queue
    }

    #[tokio::test(start_paused = true)]
    async fn a_key_that_is_woken_while_it_runs_runs_once_more() {
        let mut state = State::default();
        let mut queue = started(&state);
        create(
            &mut state,
            Namespace {
                metadata: meta("", "shop"),
                ..Namespace::default()
            },
        );
        queue.follow(&state);
        assert!(queue.ready.is_empty(), "the filter passes config maps only");
        for name in ["a", "b"] {
            create(
                &mut state,
                ConfigMap {
                    metadata: meta("shop", name),
                    ..ConfigMap::default()
                },
            );
        }
        queue.follow(&state);
        assert_eq!(queue.take(), None);
        queue.done((), Some(Requeue::OnChange));
        assert_eq!(queue.take(), Some(()));
        queue.done((), Some(Requeue::OnChange));
        assert_eq!((queue.take(), queue.next_in()), (None, None));
    }

    #[tokio::test(start_paused = true)]
    async fn failures_back_off_until_a_run_succeeds() {
        let mut queue = started(&State::default());
        let mut delays = Vec::new();
        for outcome in [
            None,
            None,
            None,
            None,
            Some(Requeue::After(Duration::from_secs(60))),
            None,
        ] {
            queue.done((), outcome);
            let delay = queue.next_in().unwrap();
            assert_eq!(queue.take(), None);
            advance(delay).await;
            assert_eq!(queue.take(), Some(()));
            delays.push(delay.as_secs());
        }
        assert_eq!(delays, [1, 2, 4, 5, 60, 1]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_key_that_waits_for_a_time_of_day_runs_after_the_clock_is_set_back() {
        let state = State::default();
        let mut queue = started(&state);
        queue.done((), Some(Requeue::At(now().plus(Duration::from_hours(24)))));
        queue.follow(&state);
        assert_eq!(queue.next_in(), Some(Duration::from_secs(20)));
        // Only the monotonic clock advances.
        advance(Duration::from_hours(48)).await;
        assert_eq!(queue.take(), None, "the time is not reached by sleeping");
        queue.follow(&state);
        assert_eq!(queue.take(), Some(()));
    }
}
