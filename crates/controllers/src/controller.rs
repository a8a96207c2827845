//! The interface of controllers: [`Controller`], its [`Context`], and the result [`Reconciled`].

use std::{
    cell::{OnceCell, RefCell},
    collections::BTreeMap,
    time::Duration,
};

use skep_api::{Kind, ObjectKey, Pod, Time};
use skep_scheduler::Scheduler;
use skep_state::{Change, State, StateEvent};

use crate::{
    Settings,
    event_note::EventNote,
    load_balancer::FreeAddresses,
    node::{FreeBlocks, Outages, TrialPlacement},
};

/// Computes the changes that an object needs, from the current state.
pub trait Controller: Send + Sync {
    /// Kubernetes' name for the controller, such as `deployment-controller`; used as the component of its events.
    fn name(&self) -> &'static str;

    /// The kind of the objects that its keys name; `None` if they are uids, or name no object.
    fn kind(&self) -> Option<Kind> {
        None
    }

    /// The keys to enqueue after this event, which `state` includes already. The controller defines what its keys mean;
    /// mostly they are keys of its kind.
    fn wakes(&self, state: &State, event: &StateEvent) -> Vec<ObjectKey>;

    /// All keys, for a full resync: after an election, or when the history does not reach back far enough.
    fn all(&self, state: &State) -> Vec<ObjectKey>;

    /// The changes that the key needs now; none if it means nothing any more.
    fn reconcile(&self, ctx: &Context<'_>, key: &ObjectKey) -> Reconciled;
}

/// The input of a controller.
#[derive(Clone, Copy, Debug)]
pub struct Context<'a> {
    /// The current cluster state.
    pub state: &'a State,
    /// The leader's clock.
    pub now: Time,
    /// The same time on the monotonic clock of `outages`.
    pub at: Duration,
    /// For how long this leader has run the controllers without a write that failed to reach the log.
    pub led_for: Duration,
    /// For how long the leader's clock has run without a step.
    pub steady_for: Duration,
    /// The nodes' leases, by name. A new leader grants every node a fresh one.
    pub leases: &'a BTreeMap<String, Lease>,
    /// Since when nodes are not ready.
    pub outages: &'a Outages,
    /// A scheduler that is up to date with `state`.
    pub scheduler: &'a Scheduler,
    /// The cluster's settings.
    pub settings: &'a Settings,
    /// Results cached for all keys that are reconciled together.
    pub shared: &'a Shared,
}

/// Results cached for all keys that are reconciled together. Valid for one state and settings.
#[derive(Debug, Default)]
pub struct Shared {
    pub(crate) addresses: OnceCell<FreeBlocks>,
    pub(crate) free_addresses: OnceCell<FreeAddresses>,
    trial_placement: OnceCell<RefCell<TrialPlacement>>,
}

impl Context<'_> {
    /// The clock, for whoever deletes by it.
    pub(crate) fn clock(&self) -> skep_api::steady_clock::Reading {
        skep_api::steady_clock::Reading {
            now: self.now,
            steady_for: self.steady_for,
        }
    }

    /// The duration of a node's lease in a cluster of this size.
    pub(crate) fn lease_duration(&self) -> Duration {
        self.settings.lease(self.state.count(Kind::Node))
    }

    /// The end of a time limit for progress that began at `since`. A new leader cannot tell for how long no server led, and
    /// nothing could progress then, so it grants the whole limit again.
    pub(crate) fn progress_deadline(&self, since: Time, limit: Duration) -> Time {
        since
            .plus(limit)
            .max(self.now.plus(limit.saturating_sub(self.led_for)))
    }

    /// True if the pod would fit on another node; the resources are reserved for it then.
    pub(crate) fn fits_elsewhere(&self, pod: &Pod) -> bool {
        let trial_placement = &self.shared.trial_placement;
        let trial_placement = trial_placement
            .get_or_init(|| RefCell::new(TrialPlacement::new(self.state, self.scheduler, self.outages)));
        trial_placement.borrow_mut().take(self.state, pod).is_ok()
    }
}

/// The time of a node's last heartbeat. Kept in the leader's memory, never in the log.
///
/// Once a lease has expired, the node's conditions are set to Unknown. When the lease is renewed, the node's own report is
/// written again.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Lease {
    /// The last sign of life.
    pub renewed: Time,
}

/// The result of a reconciliation.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Reconciled {
    /// Changes to propose, in this order. New objects may lack uid and creation time.
    pub changes: Vec<Change>,
    /// Events to record.
    pub events: Vec<EventNote>,
    /// When to reconcile the key again even without a change, replacing any earlier request; `None` for never.
    pub again_in: Option<Duration>,
    /// Debounce: a status change wakes the key only after this time. All other changes wake it at once.
    pub rest: Duration,
}

impl Reconciled {
    /// Requests another reconciliation at `time`, unless an earlier one is requested.
    pub(crate) fn again_at(&mut self, now: Time, time: Time) {
        let wait = time.since(now);
        self.again_in = Some(self.again_in.map_or(wait, |earlier| earlier.min(wait)));
    }
}
