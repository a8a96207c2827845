//! Garbage collection of events, by age and number.

use std::time::Duration;

use skep_api::{Event, Kind, ObjectKey, Resource, Time};
use skep_state::{Change, DeleteOptions, State, StateEvent};

use crate::{Context, Controller, Reconciled, clock::is_ahead};

/// Interval between collections. Also the longest time between two passes, and so until the manager notices a step of the clock.
const SWEEP: Duration = Duration::from_secs(60);

/// The most events deleted in one pass; the next one continues.
const EVENTS_PER_PASS_MAX: usize = 500;

/// This many new events trigger a collection at once.
const SWEEP_EVERY: usize = 1000;

/// Deletes expired and surplus events. Its only key is the empty one.
#[derive(Clone, Copy, Debug)]
pub(crate) struct EventGarbageCollector;

impl Controller for EventGarbageCollector {
    fn name(&self) -> &'static str {
        "event-garbage-collector"
    }

    fn wakes(&self, state: &State, event: &StateEvent) -> Vec<ObjectKey> {
        let is_new = event.kind == Kind::Event && event.before.is_none();
        if is_new && state.count(Kind::Event).is_multiple_of(SWEEP_EVERY) {
            return vec![ObjectKey::default()];
        }
        Vec::new()
    }

    fn all(&self, _: &State) -> Vec<ObjectKey> {
        vec![ObjectKey::default()]
    }

    fn reconcile(&self, ctx: &Context<'_>, _: &ObjectKey) -> Reconciled {
        let mut events: Vec<&Event> = ctx.state.list::<Event>(None).collect();
        events.sort_by_key(|event| written_at(event, ctx.now));
        let surplus = events.len().saturating_sub(ctx.settings.events_max);
        let (oldest, others) = events.split_at(surplus);
        let is_expired = |event: &&&Event| {
            let written = written_at(event, ctx.now);
            written == Time::default() || ctx.clock().has_expired(written.plus(ctx.settings.event_ttl))
        };
        let due = Vec::from_iter(oldest.iter().chain(others.iter().filter(is_expired)));
        let count = due.len();
        let changes = due
            .iter()
            .take(count.min(EVENTS_PER_PASS_MAX))
            .filter_map(|event| ctx.state.object(Kind::Event, &event.key()))
            .map(|event| Change::delete(event, DeleteOptions::default()))
            .collect();
        let again_in = Some(if count > EVENTS_PER_PASS_MAX {
            Duration::ZERO
        } else {
            SWEEP
        });
        Reconciled {
            changes,
            again_in,
            ..Reconciled::default()
        }
    }
}

/// The time of the last write by the servers' clocks, whatever the clock of the event's author says. Only skep's own repetitions
/// have no field manager. An event from a clock that was ahead counts as expired: it would outlast all later ones.
fn written_at(event: &Event, now: Time) -> Time {
    let meta = &event.metadata;
    let by_clients = meta.managed_fields.iter().filter_map(|entry| entry.time).max();
    let repeated = event.last_seen().filter(|time| *time <= now);
    meta.creation_timestamp
        .max(by_clients)
        .max(repeated)
        .filter(|time| !is_ahead(*time, now))
        .unwrap_or_default()
}
