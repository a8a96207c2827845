//! Records events as `Event` objects.

use std::collections::BTreeMap;

use skep_api::{Event, EventSource, Kind, ObjectKey, ObjectMeta, ObjectReference, Resource, Time, hash::fnv};
use skep_state::{Change, DeleteOptions, Precondition, State, Verb};

use crate::EventNote;

/// The most events kept for one object; a new one replaces the oldest.
pub const EVENTS_PER_OBJECT_MAX: usize = 32;

/// The longest message in bytes; longer ones are cut.
const MESSAGE_BYTES_MAX: usize = 1024;

/// The longest part of an event's name that comes from the object, in bytes; longer ones are cut.
const NAME_BYTES_MAX: usize = 236;

/// A name's time is this much later at most, by a hash, so that reporters do not choose the same one.
const SPREAD_NANOS: u64 = 100_000;

/// A name follows the earlier ones of its object, unless their reporter's clock was further ahead than this.
const CLOCK_SKEW_NANOS_MAX: u64 = 600_000_000_000;

/// The changes that record the events. `host` is the machine of the reporting component; empty if it does not matter.
///
/// A repetition (same object, reason, message and reporter) increments `count` and updates `lastTimestamp`. Events of
/// cluster-scoped objects are in the namespace `default`. Events of objects in a namespace that is being deleted are
/// dropped, as nothing can be created there.
pub fn record(state: &State, notes: &[EventNote], host: &str, now: Time) -> Vec<Change> {
    let mut by_object: BTreeMap<_, Vec<(&EventNote, i32)>> = BTreeMap::new();
    for note in notes
        .iter()
        .filter(|note| open_namespace(state, namespace_of(&note.regarding)))
    {
        let about = &note.regarding;
        let counted = by_object
            .entry((&about.namespace, &about.name, &about.uid))
            .or_default();
        match counted.iter().position(|(other, _)| *other == note) {
            Some(index) => counted[index].1 += 1,
            None if counted.len() < EVENTS_PER_OBJECT_MAX => counted.push((note, 1)),
            None => {}
        }
    }
    by_object
        .values()
        .flat_map(|notes| record_for_object(state, notes, host, now))
        .collect()
}

/// True if the event is known, and would only be counted once more.
pub(crate) fn is_recorded(state: &State, note: &EventNote) -> bool {
    !open_namespace(state, namespace_of(&note.regarding))
        || stored(state, &note.regarding)
            .iter()
            .any(|event| repeats(note, "", event))
}

/// As in Kubernetes, a name ends in the time as hexadecimal nanoseconds, so an object's events are listed in their order.
fn record_for_object(state: &State, notes: &[(&EventNote, i32)], host: &str, now: Time) -> Vec<Change> {
    let about = &notes[0].0.regarding;
    let mut others = stored(state, about);
    let mut nanos = latest_nanos(&others, now);
    let mut changes = Vec::new();
    for (note, count) in notes {
        if let Some(index) = others.iter().position(|event| repeats(note, host, event)) {
            changes.push(repeated(others.remove(index), *count, now));
            continue;
        }
        let parts = [about.uid.as_str(), &note.reason, &note.message, host];
        nanos += 1 + fnv(&parts.map(str::as_bytes)) % SPREAD_NANOS;
        let key = ObjectKey::new(namespace_of(about), format!("{}{nanos:016x}", name_prefix(about)));
        changes.push(Change::create(new_event(&key, note, host, *count, now)));
    }
    others.sort_by_key(|event| event.last_seen());
    let surplus = (others.len() + notes.len()).saturating_sub(EVENTS_PER_OBJECT_MAX);
    let oldest = others.iter().take(surplus.min(notes.len()));
    let oldest = oldest.filter_map(|event| state.object(Kind::Event, &event.key()));
    changes.extend(oldest.map(|event| Change::delete(event, DeleteOptions::default())));
    changes
}

/// The present, or the time in the name of one of the events if that is later.
fn latest_nanos(events: &[&Event], now: Time) -> u64 {
    let now = now.as_millis().saturating_mul(1_000_000).unsigned_abs();
    let named = events
        .iter()
        .filter_map(|event| u64::from_str_radix(event.metadata.name.rsplit('.').next()?, 16).ok());
    named
        .filter(|nanos| *nanos < now + CLOCK_SKEW_NANOS_MAX)
        .fold(now, u64::max)
}

fn open_namespace(state: &State, namespace: &str) -> bool {
    let namespace = state.object(Kind::Namespace, &ObjectKey::cluster(namespace));
    namespace.is_some_and(|namespace| !namespace.meta().is_deleting())
}

fn namespace_of(about: &ObjectReference) -> &str {
    if about.namespace.is_empty() {
        "default"
    } else {
        &about.namespace
    }
}

fn name_prefix(about: &ObjectReference) -> String {
    format!("{}.", cut(&about.name, NAME_BYTES_MAX))
}

/// The events of an object, in the order of their names.
fn stored<'a>(state: &'a State, about: &'a ObjectReference) -> Vec<&'a Event> {
    let first = ObjectKey::new(namespace_of(about), name_prefix(about));
    state
        .objects_after(Kind::Event, Some(namespace_of(about)), Some(&first))
        .take_while(|object| object.meta().name.starts_with(&first.name))
        .filter_map(|object| Event::from_object(object))
        .filter(|event| event.involved_object.uid == about.uid)
        .collect()
}

fn repeats(note: &EventNote, host: &str, event: &Event) -> bool {
    event.reason == note.reason
        && event.message == cut(&note.message, MESSAGE_BYTES_MAX)
        && event.r#type == note.r#type
        && event.involved_object.field_path == note.regarding.field_path
        && event.source.component == note.component
        && event.source.host == host
}

fn repeated(event: &Event, count: i32, now: Time) -> Change {
    let mut event = event.clone();
    event.count = event.count.saturating_add(count);
    event.last_timestamp = Some(now.whole_secs());
    let only_if = Precondition {
        uid: Some(event.metadata.uid.clone()),
        revision: None,
    };
    Change {
        only_if,
        verb: Verb::Update(Box::new(event.into_object())),
    }
}

fn new_event(key: &ObjectKey, note: &EventNote, host: &str, count: i32, now: Time) -> Event {
    let metadata = ObjectMeta {
        name: key.name.clone(),
        namespace: key.namespace.clone(),
        ..ObjectMeta::default()
    };
    Event {
        metadata,
        involved_object: note.regarding.clone(),
        reason: note.reason.clone(),
        message: cut(&note.message, MESSAGE_BYTES_MAX).to_owned(),
        source: EventSource {
            component: note.component.clone(),
            host: host.to_owned(),
        },
        reporting_component: note.component.clone(),
        reporting_instance: host.to_owned(),
        first_timestamp: Some(now.whole_secs()),
        last_timestamp: Some(now.whole_secs()),
        count,
        r#type: note.r#type.clone(),
        ..Event::default()
    }
}

fn cut(text: &str, bytes_max: usize) -> &str {
    let end = (0..=bytes_max.min(text.len()))
        .rev()
        .find(|end| text.is_char_boundary(*end));
    &text[..end.unwrap_or(0)]
}
