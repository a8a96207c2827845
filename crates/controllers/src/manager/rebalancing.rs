//! Schedules rebalancing: when to search for moves, and how many may start.

use std::{
    collections::{BTreeSet, VecDeque},
    time::Duration,
};

use skep_api::{Kind, Namespace, Object, ObjectKey, Pod, Resource};
use skep_scheduler::Scheduler;
use skep_state::{Change, State, StateEvent};

use super::Moment;
use crate::{
    EventNote,
    rebalance::{self, Choice, Moving},
};

/// Interval between searches, and the increment for each thousand pods.
const SCAN_INTERVAL: Duration = Duration::from_secs(10);
const SCAN_INTERVAL_INCREMENT: Duration = Duration::from_millis(500);

/// Interval between checks of the moves in progress.
const ADVANCE_INTERVAL: Duration = Duration::from_secs(1);

/// Window of the rate limit. A new leader does not know the earlier moves, so it waits this long before it starts one.
const MINUTE: Duration = Duration::from_secs(60);

/// Moves in progress, and the next search.
#[derive(Default)]
pub(super) struct Rebalancing {
    moving: BTreeSet<ObjectKey>,
    /// Namespaces that have enabled rebalancing.
    opted_in: BTreeSet<String>,
    /// Start times of the moves within the last minute.
    begun: VecDeque<Duration>,
    scan_at: Option<Duration>,
    advance_at: Option<Duration>,
    notes: Vec<EventNote>,
}

impl Rebalancing {
    /// Loads the whole state.
    pub(super) fn of(state: &State) -> Self {
        let opted_in = state.list::<Namespace>(None).filter(|one| opts_in(one));
        let moving = state.list::<Pod>(None).filter(|pod| Moving::of(pod).is_some());
        Self {
            opted_in: opted_in.map(|one| one.metadata.name.clone()).collect(),
            moving: moving.map(Resource::key).collect(),
            ..Self::default()
        }
    }

    /// Processes an event.
    pub(super) fn follow(&mut self, state: &State, event: &StateEvent, at: Duration) {
        match event.kind {
            Kind::Namespace => {
                let namespace = event.after.as_deref().and_then(Namespace::from_object);
                if namespace.is_some_and(opts_in) {
                    self.opted_in.insert(event.key.name.clone());
                } else {
                    self.opted_in.remove(&event.key.name);
                }
            }
            Kind::Pod => self.follow_pod(state, event, at),
            _ => {}
        }
    }

    fn follow_pod(&mut self, state: &State, event: &StateEvent, at: Duration) {
        fn pod(object: Option<&Object>) -> Option<&Pod> {
            object.and_then(Pod::from_object)
        }
        let before = pod(event.before.as_deref());
        let after = pod(event.after.as_deref());
        let was = before.is_some_and(|pod| Moving::of(pod).is_some());
        let Some((pod, moving)) = after.and_then(|pod| Some((pod, Moving::of(pod)?))) else {
            if was {
                self.moving.remove(&event.key);
                self.advance_at = None;
            }
            return;
        };
        if !was {
            self.moving.insert((*event.key).clone());
            self.begun.push_back(at);
            self.notes.extend(rebalance::started(state, pod, &moving));
        } else if pod.metadata.is_deleting() && !before.is_some_and(|pod| pod.metadata.is_deleting()) {
            self.notes.extend(rebalance::stopped(state, pod));
        }
    }

    /// When to run again without a change.
    pub(super) fn next_at(&self) -> Option<Duration> {
        [self.scan_at, self.advance_at].into_iter().flatten().min()
    }

    /// The changes for moves in progress and new ones.
    pub(super) fn decide(
        &mut self,
        moment: &Moment<'_>,
        scheduler: &Scheduler,
    ) -> (Vec<Change>, Vec<EventNote>) {
        let mut changes = Vec::new();
        let mut notes = std::mem::take(&mut self.notes);
        self.advance(moment, scheduler, &mut changes, &mut notes);
        let wanted = moment.settings.rebalancing.everywhere || !self.opted_in.is_empty();
        if !wanted {
            self.scan_at = None;
            return (changes, notes);
        }
        let scan_at = *self.scan_at.get_or_insert(moment.at + MINUTE);
        if scan_at <= moment.at {
            self.begin(moment, scheduler, &mut changes);
            let thousands = u32::try_from(moment.state.count(Kind::Pod) / 1000).unwrap_or(u32::MAX);
            self.scan_at =
                Some(moment.at + SCAN_INTERVAL + SCAN_INTERVAL_INCREMENT.saturating_mul(thousands));
        }
        (changes, notes)
    }

    fn advance(
        &mut self,
        moment: &Moment<'_>,
        scheduler: &Scheduler,
        changes: &mut Vec<Change>,
        notes: &mut Vec<EventNote>,
    ) {
        if self.moving.is_empty() {
            self.advance_at = None;
            return;
        }
        if self.advance_at.is_some_and(|next| next > moment.at) {
            return;
        }
        for key in &self.moving {
            let (change, note) = rebalance::advance(moment.state, scheduler, key, moment.wall);
            changes.extend(change);
            notes.extend(note);
        }
        self.advance_at = Some(moment.at + ADVANCE_INTERVAL);
    }

    fn begin(&mut self, moment: &Moment<'_>, scheduler: &Scheduler, changes: &mut Vec<Change>) {
        while self
            .begun
            .front()
            .is_some_and(|began| *began + MINUTE <= moment.at)
        {
            self.begun.pop_front();
        }
        let limits = moment.settings.rebalancing;
        let slots = limits.at_once.saturating_sub(self.moving.len());
        let slots = slots.min(limits.per_minute.saturating_sub(self.begun.len()));
        if slots == 0 {
            return;
        }
        let state = moment.state;
        let settings = moment.settings;
        let mut choice = Choice::new(slots, false);
        let enabled = |pod: &Pod| rebalance::is_enabled(state, settings, pod);
        rebalance::choose(state, &mut scheduler.clone(), &enabled, moment.wall, &mut choice);
        let begun = choice
            .moves
            .iter()
            .filter_map(|one| one.begin(state, moment.wall));
        changes.extend(begun);
    }
}

fn opts_in(namespace: &Namespace) -> bool {
    rebalance::opt_in(namespace) == Some(true)
}
