//! Counts a replica set's pods, from the state's incremental counts where they suffice.

use std::time::Duration;

use skep_api::{ReplicaSet, StringMap, Time, format::KUBERNETES_1_36_SINCE};
use skep_state::State;

/// The longest debounce.
const REST_MAX: Duration = Duration::from_millis(200);

/// Active pods: neither terminated nor being deleted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Count {
    pub(crate) active: i32,
    /// Pods with all labels of the current template.
    pub(crate) labelled: i32,
    pub(crate) ready: i32,
    pub(crate) available: i32,
}

/// How long the counts of this many replicas are reused while pods start or stop: a small set is counted at once, and a set
/// of a thousand not a thousand times.
pub(crate) fn rest(replicas: i32) -> Duration {
    Duration::from_millis(u64::try_from(replicas).unwrap_or(0)).min(REST_MAX)
}

/// Counts the pods from the state's counts, at a cost that does not depend on their number.
///
/// `None` if each pod has to be checked: one is being replaced, or has not been ready for long enough yet.
pub(crate) fn at_a_glance(
    state: &State,
    set: &ReplicaSet,
    min_ready_seconds: i32,
    now: Time,
    counted: impl Fn(&StringMap) -> bool,
) -> Option<Count> {
    let min_ready = Duration::from_secs(u64::try_from(min_ready_seconds).unwrap_or(0));
    let template = &set.spec.template.metadata.labels;
    let mut active = 0;
    let mut labelled = 0;
    let mut ready = 0;
    for group in state.pods_managed_by(&set.metadata.uid) {
        if !counted(&group.labels) {
            continue;
        }
        let counts = &group.counts;
        if counts.replaced > 0 || counts.ready > 0 && group.ready_by.plus(min_ready) > now {
            return None;
        }
        active += counts.active;
        ready += counts.ready;
        if template
            .iter()
            .all(|(key, value)| group.labels.get(key) == Some(value))
        {
            labelled += counts.active;
        }
    }
    let number = |count: usize| i32::try_from(count).unwrap_or(i32::MAX);
    Some(Count {
        active: number(active),
        labelled: number(labelled),
        ready: number(ready),
        available: number(ready),
    })
}

/// The pods of these sets that are being deleted and have not ended; `None` while the cluster's format lacks the field.
pub(crate) fn terminating<'a>(state: &State, sets: impl IntoIterator<Item = &'a ReplicaSet>) -> Option<i32> {
    let groups = sets
        .into_iter()
        .flat_map(|set| state.pods_managed_by(&set.metadata.uid));
    let count: usize = groups
        .map(|group| group.counts.all - group.counts.ended - group.counts.active)
        .sum();
    (state.format() >= KUBERNETES_1_36_SINCE).then(|| i32::try_from(count).unwrap_or(i32::MAX))
}

#[cfg(test)]
mod tests {
    use skep_api::{Object, Pod};
    use skep_state::{Change, Entry};
    use skep_test_kit::{at, namespace, pod, replica_set, start};

    use super::*;

    fn state(set: &ReplicaSet, pods: Vec<Pod>) -> State {
        let mut state = State::default();
        let mut changes = vec![Change::create(namespace("default")), Change::create(set.clone())];
        changes.extend(pods.into_iter().map(|pod| Change::create(Object::from(pod))));
        let entry = Entry {
            request_id: String::new(),
            sent: None,
            now: start(),
            changes,
        };
        assert!(state.apply(&entry).iter().all(Result::is_ok));
        state
    }

    #[test]
    fn pods_are_counted_by_what_the_set_selects() {
        let set = replica_set("web", 3).build();
        let of_set = |name: &str| pod(name).label("app", "web").owned_by(&set);
        let pods = vec![
            of_set("waits").build(),
            of_set("serves").node("a").ready().build(),
            pod("other").owned_by(&set).node("a").ready().build(),
        ];
        let state = state(&set, pods);
        let selected = |labels: &StringMap| set.spec.selector.matches(labels);
        let count = at_a_glance(&state, &set, 0, at(60), selected).unwrap();
        assert_eq!(
            (count.active, count.labelled, count.ready, count.available),
            (2, 2, 1, 1)
        );
        let all = at_a_glance(&state, &set, 0, at(60), |_| true).unwrap();
        assert_eq!((all.active, all.labelled, all.ready, all.available), (3, 2, 2, 2));
    }

    #[test]
    fn where_time_matters_each_pod_is_examined() {
        let set = replica_set("web", 1).build();
        let state = state(&set, vec![pod("new").owned_by(&set).node("a").ready().build()]);
        let counted = |min_ready, now| at_a_glance(&state, &set, min_ready, now, |_| true).is_some();
        assert!(counted(0, at(60)));
        assert!(!counted(120, at(60)), "it is not available yet");
        assert!(counted(120, at(300)));
    }
}
