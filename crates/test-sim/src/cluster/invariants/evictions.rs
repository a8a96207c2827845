//! No pod is evicted while no node can be reached: then the network is at fault, and no other node could run the pod.

use std::{collections::BTreeSet, time::Duration};

use skep_api::{Event, Time};

/// How long servers may believe that nodes are healthy although none can be reached.
const DETECTION_MAX: Duration = Duration::from_secs(60);

/// The reason of the event for an eviction.
const EVICTION: &str = "TaintManagerEviction";

/// When nodes could be reached, and the observed evictions.
#[derive(Default)]
pub(in crate::cluster) struct Evictions {
    /// Since when no server can reach any node.
    silent_since: Option<Time>,
    /// Earlier periods of this kind.
    silences: Vec<(Time, Time)>,
    /// How far the wall clocks were ahead at the last observation.
    ahead: Duration,
    seen: BTreeSet<String>,
}

impl Evictions {
    /// Events have the time of the wall clocks, so a silence is timed anew when those jump.
    pub(in crate::cluster) fn record_clocks(&mut self, ahead: Duration) {
        if std::mem::replace(&mut self.ahead, ahead) != ahead {
            self.silent_since = None;
        }
    }

    /// Records whether any server can reach a node from now on.
    pub(in crate::cluster) fn note(&mut self, is_reachable: bool, now: Time) {
        match self.silent_since {
            None if !is_reachable => self.silent_since = Some(now),
            Some(since) if is_reachable => {
                self.silences.push((since, now));
                self.silent_since = None;
            }
            _ => {}
        }
    }

    /// # Panics
    /// If a pod was evicted although no node could run it.
    pub(in crate::cluster) fn observe(&mut self, events: &[Event], now: Time) {
        let silences = self.silences.iter().copied();
        let silences: Vec<_> = silences
            .chain(self.silent_since.map(|since| (since, now)))
            .collect();
        for event in events.iter().filter(|event| event.reason == EVICTION) {
            let Some(at) = event.last_timestamp.or(event.first_timestamp) else {
                continue;
            };
            let silence = silences
                .iter()
                .find(|(from, to)| from.plus(DETECTION_MAX) < at && at < *to);
            assert_eq!(
                silence, None,
                "pod {} was evicted at {at}, when no node could take it",
                event.involved_object.name
            );
            self.seen.insert(event.involved_object.uid.clone());
        }
    }

    /// Number of evictions.
    pub(in crate::cluster) fn count(&self) -> usize {
        self.seen.len()
    }
}

#[cfg(test)]
mod tests {
    use skep_api::ObjectReference;

    use super::*;

    fn at(seconds: u64) -> Time {
        skep_test_kit::start().plus(Duration::from_secs(seconds))
    }

    fn eviction(seconds: u64) -> Event {
        Event {
            reason: EVICTION.to_owned(),
            involved_object: ObjectReference {
                name: "web".to_owned(),
                uid: "1".to_owned(),
                ..ObjectReference::default()
            },
            last_timestamp: Some(at(seconds)),
            ..Event::default()
        }
    }

    /// No node can be reached from 100 s to 300 s.
    fn silence() -> Evictions {
        let mut evictions = Evictions::default();
        evictions.note(true, at(0));
        evictions.note(false, at(100));
        evictions.note(false, at(200));
        evictions.note(true, at(300));
        evictions
    }

    #[test]
    fn pods_may_be_evicted_while_other_nodes_are_reachable() {
        let mut evictions = silence();
        evictions.observe(&[eviction(50), eviction(150), eviction(301)], at(400));
        assert_eq!(evictions.count(), 1);
    }

    #[test]
    #[should_panic(expected = "pod web was evicted")]
    fn an_eviction_while_no_node_is_reachable_is_noticed() {
        silence().observe(&[eviction(170)], at(400));
    }

    #[test]
    fn a_jump_of_the_clocks_is_no_long_silence() {
        let mut evictions = Evictions::default();
        evictions.note(false, at(100));
        evictions.record_clocks(Duration::from_secs(8000));
        evictions.note(false, at(8110));
        evictions.observe(&[eviction(8130)], at(8200));
        assert_eq!(evictions.count(), 1);
    }

    #[test]
    #[should_panic(expected = "pod web was evicted")]
    fn an_eviction_is_noticed_before_the_outage_ends() {
        let mut evictions = silence();
        evictions.note(false, at(500));
        evictions.observe(&[eviction(570)], at(580));
    }
}
