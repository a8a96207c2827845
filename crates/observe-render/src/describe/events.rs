//! Events of an object.

use std::time::Duration;

use skep_api::{Condition, ConditionStatus, Event, Object, Pod, Time};
use skep_state::State;

use super::{lookup, page::Page};
use crate::age::age;

/// The reason of the event for a binding.
const SCHEDULED: &str = "Scheduled";

/// The longest delay between a decision and the write of its event.
const WRITTEN_WITHIN: Duration = Duration::from_secs(10);

/// The object's events, oldest first; repetitions are one line with a count.
pub(super) fn events(page: &mut Page, state: &State, object: &Object, now: Time) {
    let mut events = lookup::events(state, object.kind(), object.meta());
    let binding = match object {
        Object::Pod(pod) => batched_binding_event(state, pod, &events),
        _ => None,
    };
    events.extend(&binding);
    events.sort_by_key(|event| lookup::last_seen(event));
    if events.is_empty() {
        page.list(0, "Events", [""; 0]);
        return;
    }
    page.heading(0, "Events");
    let rows = events.iter().map(|event| row(event, now));
    page.table(1, &["Type", "Reason", "Age", "From", "Message"], rows);
}

/// When the pod was scheduled; `None` if it was not, or was created with its node.
pub(super) fn placed_at(pod: &Pod) -> Option<Time> {
    let condition = Condition::find(&pod.status.conditions, "PodScheduled")?;
    let placed = condition.status == ConditionStatus::True && !pod.spec.node_name.is_empty();
    condition.last_transition_time.filter(|_| placed)
}

/// Describes the pod's binding if it was reported together with others, in an event of the pods' owner.
fn batched_binding_event(state: &State, pod: &Pod, own: &[&Event]) -> Option<Event> {
    if own.iter().any(|event| event.reason == SCHEDULED) {
        return None;
    }
    let at = placed_at(pod)?;
    let owner = state.by_uid(&pod.metadata.controller()?.uid)?;
    let of_owner = lookup::events(state, owner.kind(), owner.meta());
    // The event has the time of the decision and is written a moment later.
    let covers = |event: &Event| {
        let last = event.last_timestamp?;
        Some(event.first_timestamp? <= at && at <= last.plus(WRITTEN_WITHIN))
    };
    let event = of_owner
        .into_iter()
        .find(|event| event.reason == SCHEDULED && covers(event) == Some(true))?;
    let message = format!(
        "Successfully assigned {} to {} (as one of many: {}/{})",
        pod.metadata.key(),
        pod.spec.node_name,
        owner.kind(),
        owner.meta().name
    );
    Some(Event {
        reason: SCHEDULED.to_owned(),
        message,
        source: event.source.clone(),
        first_timestamp: Some(at),
        last_timestamp: Some(at),
        count: 1,
        ..Event::default()
    })
}

fn row(event: &Event, now: Time) -> Vec<String> {
    let first = event.first_seen();
    let count = event.occurrences();
    let last = age(now, event.last_seen());
    let seen = if count > 1 {
        format!("{last} (x{count} over {})", age(now, first))
    } else {
        last
    };
    vec![
        format!("{:?}", event.r#type),
        event.reason.clone(),
        seen,
        event.reporter().to_owned(),
        event.message.trim().replace('\n', " "),
    ]
}
