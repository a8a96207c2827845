//! The events of a whole tree as one short list.

use std::collections::{BTreeMap, BTreeSet};

use skep_api::Event;

/// The latest events of the objects with these uids, oldest first. The same event of several objects of a kind becomes one.
pub(super) fn merged(mut events: Vec<Event>, uids: &BTreeSet<&str>, limit: usize) -> Vec<Event> {
    let order = |event: &Event| (event.last_timestamp, event.metadata.revision());
    events.retain(|event| uids.contains(event.involved_object.uid.as_str()));
    events.sort_by_key(order);
    let mut groups: BTreeMap<_, Vec<&Event>> = BTreeMap::new();
    for event in &events {
        groups
            .entry((&event.involved_object.kind, &event.reason, &event.message))
            .or_default()
            .push(event);
    }
    let mut merged: Vec<Event> = groups.values().filter_map(|group| merge(group)).collect();
    merged.sort_by_key(order);
    merged.split_off(merged.len().saturating_sub(limit))
}

fn merge(group: &[&Event]) -> Option<Event> {
    let mut last = Event::clone(group.last()?);
    last.count = group.iter().map(|event| event.count).fold(0, i32::saturating_add);
    last.first_timestamp = group.iter().filter_map(|event| event.first_timestamp).min();
    let objects: BTreeSet<_> = group.iter().map(|event| &event.involved_object.uid).collect();
    if objects.len() > 1 {
        last.involved_object.name += &format!(" +{}", objects.len() - 1);
    }
    Some(last)
}

#[cfg(test)]
mod tests {
    use skep_test_kit::at;

    use super::*;

    #[test]
    fn equal_events_are_merged_and_the_oldest_left_out() {
        let events = [
            ("a", "Pulled", 1),
            ("a", "BackOff", 2),
            ("b", "Killing", 3),
            ("b", "BackOff", 4),
            ("c", "BackOff", 5),
        ];
        let events = events.map(|(pod, reason, secs)| {
            let mut event = Event {
                reason: reason.to_owned(),
                count: 2,
                last_timestamp: Some(at(secs)),
                ..Event::default()
            };
            (event.involved_object.name, event.involved_object.uid) = (pod.to_owned(), pod.to_owned());
            event
        });
        let merged = merged(events.into(), &["a", "b"].into(), 2);
        let summarize =
            |event: &Event| format!("{} {} x{}", event.involved_object.name, event.reason, event.count);
        assert_eq!(
            merged.iter().map(summarize).collect::<Vec<_>>(),
            ["b Killing x2", "b +1 BackOff x4"]
        );
    }
}
