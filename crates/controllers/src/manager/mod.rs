//! [`Manager`]: runs the controllers and the scheduler for what has changed, and batches their changes.
//!
//! The manager has no clock and does no I/O: the leader's loop and the simulator pass in state and time, write the resulting
//! changes, and report the results.

mod binding_events;
mod draft;
mod gate;
mod held;
mod placement;
mod policies;
mod queue;
mod rebalancing;
mod scheduling;
mod scheduling_changes;
mod steps;
mod waiting;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use skep_api::{Object, ObjectKey, Pod, Time};
use skep_state::{Change, Refusal, State, StateEvent, Verb};

use crate::{Context, Controller, Lease, Outages, Settings, Shared, Step, events, incidents, node};
pub use draft::{Draft, Origin, WriteOutcome};
pub use gate::{Gate, Refused};
use queue::Queue;
pub use queue::Work;
use rebalancing::Rebalancing;
use scheduling::Scheduling;
pub(crate) use scheduling::scheduler_of;
pub use steps::Observer;
use steps::Steps;

/// The most keys reconciled in one pass.
const KEYS_MAX: usize = 512;

/// Once a pass has this many changes, the remaining keys wait for the next one.
const CHANGES_MAX: usize = 1024;

/// The shortest delay of a reconciliation that a controller requests itself.
const AGAIN_IN_LEAST: Duration = Duration::from_millis(10);

/// A difference between the clocks that counts as a step of the wall clock.
const CLOCK_STEP: Duration = Duration::from_secs(1);

/// The tasks of a pass that are no controllers: finding the keys that a change concerns, moving pods, and admitting new ones.
const WATCH: &str = "controller-watch";
const REBALANCER: &str = "rebalancer";
const ADMISSION: &str = "pod-admission";

/// Runs all controllers and the scheduler. Created for each term of a leader; nothing in it has to outlive the term.
pub struct Manager {
    controllers: Vec<Box<dyn Controller>>,
    queue: Queue,
    scheduling: Scheduling,
    outages: Outages,
    rebalancing: Rebalancing,
    steps: Steps,
    /// Wall clock minus monotonic clock, in milliseconds, as the timers know it.
    clock_ahead: Option<i64>,
    /// The monotonic time of the term's first pass, or of the last write that did not reach the log.
    began_at: Option<Duration>,
    clock: skep_api::steady_clock::SteadyClock,
    /// The revision up to which events have been processed.
    seen: u64,
}

/// The input of a pass.
#[derive(Clone, Copy)]
pub struct Moment<'a> {
    /// The current cluster state.
    pub state: &'a State,
    /// The wall clock.
    pub wall: Time,
    /// A monotonic clock with any origin.
    pub at: Duration,
    /// Looks up the leases of nodes by name.
    pub leases: &'a dyn Fn(&[&str]) -> BTreeMap<String, Lease>,
    /// The cluster's settings.
    pub settings: &'a Settings,
}

impl Manager {
    /// Begins a term, with a full resync.
    pub fn new(state: &State) -> Self {
        Self::with_steps(state, Steps::default())
    }

    /// As [`Manager::new`], with an observer of all steps.
    pub fn observed(state: &State, observer: Arc<dyn Observer>) -> Self {
        Self::with_steps(state, Steps::observed_by(observer))
    }

    fn with_steps(state: &State, mut steps: Steps) -> Self {
        steps.refresh(state);
        let mut manager = Self {
            controllers: crate::all(),
            queue: Queue::default(),
            scheduling: Scheduling::default(),
            outages: Outages::default(),
            rebalancing: Rebalancing::default(),
            steps,
            clock_ahead: None,
            began_at: None,
            clock: skep_api::steady_clock::SteadyClock::default(),
            seen: 0,
        };
        manager.begin(state);
        manager
    }

    /// Wakes the keys that the changes since the last call concern, and passes the events to `on_event`.
    pub fn follow(&mut self, state: &State, at: Duration, mut on_event: impl FnMut(&StateEvent)) {
        self.outages.set_time(at);
        let is_released = self.steps.refresh(state);
        let Ok(events) = state.changes_since(self.seen) else {
            // The history no longer reaches back: full resync.
            return self.begin(state);
        };
        for event in events {
            self.wake_for(state, event, at);
            self.scheduling.follow(event, at);
            if self.outages.follow(state, event, at) {
                self.wake_unready_nodes();
            }
            self.rebalancing.follow(state, event, at);
            on_event(event);
        }
        self.seen = self.seen.max(state.revision());
        if is_released {
            self.wake_all(state);
            self.scheduling.retry(at);
        }
    }

    /// Computes the next batch of changes. Call it after [`Manager::follow`] with the same state, and again until the batch
    /// is empty and [`Manager::is_ready`] returns false.
    pub fn decide(&mut self, moment: &Moment<'_>) -> Draft {
        self.decide_with(moment, &mut gate::Open)
    }

    /// As [`Manager::decide`]; `gate` may change what the controllers want.
    pub fn decide_with(&mut self, moment: &Moment<'_>, gate: &mut dyn Gate) -> Draft {
        let mut draft = Draft::default();
        self.compare_clocks(moment);
        self.reconcile(moment, &mut draft, gate);
        self.steps.begin(Step::whole(binding_events::COMPONENT));
        self.scheduling.fill(moment.settings.scoring);
        let placed = self.scheduling.place(moment, &self.steps, gate);
        for placement in placed.placements {
            draft.add_placement(placement);
        }
        draft.notes.extend(placed.notes);
        self.steps.begin(Step::whole(REBALANCER));
        let (mut moves, move_notes) = self.rebalancing.decide(moment, self.scheduling.scheduler());
        moves.retain(|change| !gate.takes(REBALANCER, change));
        draft.add_record(moves);
        draft.notes.extend(move_notes);
        self.steps.begin(Step::whole(ADMISSION));
        self.admit(moment, &mut draft);
        draft.add_record(Vec::from_iter(incidents::prune(moment.state, moment.wall)));
        let record = events::record(moment.state, &draft.notes, "", moment.wall);
        draft.add_record(record);
        draft
    }

    /// Reports the result of a change; returns a refusal that should be logged, with the name of the controller.
    pub fn settle<'a>(
        &mut self,
        origin: Origin,
        write_outcome: WriteOutcome<'a>,
        at: Duration,
    ) -> Option<(&'static str, Work, &'a Refusal)> {
        // A leader without a quorum keeps its term, and learns of the outage only by its writes.
        if matches!(write_outcome, WriteOutcome::NotWritten) {
            self.began_at = Some(at);
            self.outages.write_failed(at);
        }
        match (origin, write_outcome) {
            (Origin::Work(work), WriteOutcome::Accepted) => self.queue.succeeded(&work),
            (Origin::Work(work), WriteOutcome::Refused(refusal)) => {
                let name = self.controllers[work.controller].name();
                self.queue.failed(work.clone(), at);
                return Some((name, work, refusal));
            }
            (Origin::Work(work), WriteOutcome::NotWritten) => self.queue.failed(work, at),
            (Origin::Placement(pod, uid), WriteOutcome::Refused(_) | WriteOutcome::NotWritten) => {
                self.scheduling.refused(pod, &uid);
            }
            (Origin::Placement(..), WriteOutcome::Accepted) | (Origin::Note, _) => {}
        }
        None
    }

    /// Queues a key for the next pass.
    pub fn wake(&mut self, work: Work) {
        self.queue.wake(work);
    }

    /// Has the next pass write the reviewed changes for a pod that [`Gate::holds`], or record why they are refused.
    pub fn release(&mut self, pod: &ObjectKey, reviewed: Result<Vec<Change>, Refused>) {
        self.scheduling.held.release(pod, reviewed);
    }

    /// True if keys are queued for the next pass.
    pub fn is_ready(&self) -> bool {
        self.queue.is_ready()
    }

    /// The size of the backlog: unprocessed changes of this state, queued keys, and pending pods.
    pub fn backlog(&self, state: &State) -> usize {
        let changes = state.revision().saturating_sub(self.seen);
        usize::try_from(changes).unwrap_or(usize::MAX) + self.queue.len() + self.scheduling.waiting()
    }

    /// When to run the next pass without a change; `None` for never.
    pub fn next_at(&self, at: Duration) -> Option<Duration> {
        [
            self.queue.next_timer(),
            self.scheduling.next_at(at),
            self.rebalancing.next_at(),
        ]
        .into_iter()
        .flatten()
        .min()
    }

    /// Timers run on the monotonic clock. If the wall clock was set, or the machine has slept, what is due at a time of day
    /// is due sooner or later.
    fn compare_clocks(&mut self, moment: &Moment<'_>) {
        let at = i64::try_from(moment.at.as_millis()).unwrap_or(i64::MAX);
        let ahead = moment.wall.as_millis().saturating_sub(at);
        let before = *self.clock_ahead.get_or_insert(ahead);
        if u128::from(ahead.abs_diff(before)) > CLOCK_STEP.as_millis() {
            self.clock_ahead = Some(ahead);
            self.queue.wake_timers();
        }
    }

    fn wake_unready_nodes(&mut self) {
        let mut controllers = self.controllers.iter();
        let Some(controller) = controllers.position(|one| one.name() == node::NAME) else {
            return;
        };
        for key in self.outages.nodes().map(ObjectKey::cluster) {
            self.queue.wake(Work { controller, key });
        }
    }

    fn wake_for(&mut self, state: &State, event: &StateEvent, at: Duration) {
        let object = event.after.as_ref().or(event.before.as_ref());
        let uid = object.map(|object| ObjectKey::cluster(&object.meta().uid));
        let step = Step {
            key: uid.as_ref(),
            ..Step::whole(WATCH)
        };
        if !self.steps.begin(step) {
            return;
        }
        let may_wait = is_status_alone(event);
        for (controller, reconciler) in self.controllers.iter().enumerate() {
            for key in reconciler.wakes(state, event) {
                let work = Work { controller, key };
                if may_wait {
                    self.queue.wake_rested(work, at);
                } else {
                    self.queue.wake(work);
                }
            }
        }
    }

    fn wake_all(&mut self, state: &State) {
        for (controller, reconciler) in self.controllers.iter().enumerate() {
            self.steps.begin(Step::whole(reconciler.name()));
            for key in reconciler.all(state) {
                self.queue.wake(Work { controller, key });
            }
        }
    }

    fn begin(&mut self, state: &State) {
        self.wake_all(state);
        self.steps.begin(Step::whole(binding_events::COMPONENT));
        self.scheduling = Scheduling::of(state);
        self.outages = Outages::of(state);
        self.rebalancing = Rebalancing::of(state);
        self.seen = state.revision();
    }

    /// Pods created by controllers pass admission like those of users; if one is refused, its controller retries later.
    /// Most are created by the hundred: a pod that equals the previous one is not checked again.
    fn admit(&mut self, moment: &Moment<'_>, draft: &mut Draft) {
        let mut refused = Vec::new();
        let mut admitted: Option<Pod> = None;
        for (index, change) in draft.changes.iter_mut().enumerate() {
            let Verb::Create(object) = &mut change.verb else {
                continue;
            };
            let Object::Pod(pod) = &mut **object else {
                continue;
            };
            if admitted.as_ref().is_some_and(|other| is_alike(pod, other)) {
                continue;
            }
            let before = pod.clone();
            if skep_admission::pod(moment.state, pod).is_err() {
                refused.push(index);
            } else if *pod == before {
                // Keeps sharing the spec with the other pods.
                *pod = before.clone();
                admitted = Some(*before);
            }
        }
        for index in refused.into_iter().rev() {
            draft.changes.remove(index);
            if let Origin::Work(work) = draft.origins.remove(index) {
                self.queue.failed(work, moment.at);
            }
        }
    }

    fn reconcile(&mut self, moment: &Moment<'_>, draft: &mut Draft, gate: &mut dyn Gate) {
        let works = self.queue.take(moment.at, KEYS_MAX);
        // Controllers only read the lease of the node that they reconcile.
        let names: Vec<&str> = works.iter().map(|work| work.key.name.as_str()).collect();
        let leases = (moment.leases)(&names);
        let began_at = *self.began_at.get_or_insert(moment.at);
        let context = Context {
            state: moment.state,
            now: moment.wall,
            at: moment.at,
            led_for: moment.at.saturating_sub(began_at),
            steady_for: self.clock.read(moment.wall, moment.at).steady_for,
            leases: &leases,
            outages: &self.outages,
            scheduler: self.scheduling.scheduler(),
            settings: moment.settings,
            shared: &Shared::default(),
        };
        let mut works = works.into_iter();
        for work in works.by_ref() {
            let controller = &self.controllers[work.controller];
            let step = Step {
                task: controller.name(),
                kind: controller.kind(),
                key: Some(&work.key),
            };
            if !self.steps.begin(step) {
                continue;
            }
            let mut wanted = controller.reconcile(&context, &work.key);
            gate.pass(&**controller, &work, &mut wanted);
            if let Some(again_in) = wanted.again_in {
                self.queue
                    .wake_at(work.clone(), moment.at + again_in.max(AGAIN_IN_LEAST));
            }
            if wanted.changes.is_empty() {
                self.queue.succeeded(&work);
            }
            if !wanted.rest.is_zero() {
                self.queue.rest(work.clone(), moment.at + wanted.rest);
            }
            draft.add_work(&work, wanted.changes, wanted.events);
            if draft.changes.len() >= CHANGES_MAX {
                break;
            }
        }
        works.for_each(|work| self.queue.wake(work));
    }
}

/// True if only the status of the object has changed, neither its desired state nor its owner.
fn is_status_alone(event: &StateEvent) -> bool {
    match (&event.before, &event.after) {
        (Some(before), Some(after)) => before.meta().is_same_but_for_revision(after.meta()),
        _ => false,
    }
}

/// True if admission treats both new pods alike.
fn is_alike(pod: &Pod, other: &Pod) -> bool {
    let meta = &pod.metadata;
    let known = &other.metadata;
    pod.spec == other.spec
        && meta.namespace == known.namespace
        && meta.labels == known.labels
        && meta.annotations == known.annotations
        && meta.owner_references == known.owner_references
}
