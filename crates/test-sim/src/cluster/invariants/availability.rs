//! A rollout never leaves fewer pods available than the replicas minus `maxUnavailable`. Failures may, but then the rollout
//! takes no more.

use std::collections::BTreeMap;

use skep_api::{Condition, Pod};

use crate::cluster::history::Objects;

/// A deletion may have been decided this many revisions before it is applied, unaware of a failure or recovery in between.
const IN_FLIGHT: u64 = 30;

/// Watches the deletions of ready pods.
pub(in crate::cluster) struct Availability {
    /// The fewest available pods, by the label `app`.
    least: BTreeMap<&'static str, usize>,
    /// The app and revision of each pod that failed or was evicted while it was available.
    failures: Vec<(&'static str, u64)>,
    /// The revision at which each pod last became available, by uid.
    recoveries: BTreeMap<String, u64>,
    replaced: usize,
}

impl Availability {
    pub(in crate::cluster) fn new(least: impl Into<BTreeMap<&'static str, usize>>) -> Self {
        Self {
            least: least.into(),
            failures: Vec::new(),
            recoveries: BTreeMap::new(),
            replaced: 0,
        }
    }

    /// # Panics
    /// If the change deletes a pod that was needed.
    pub(in crate::cluster) fn observe(&mut self, before: &Objects<Pod>, pod: &Pod, is_removed: bool) {
        let uid = &pod.metadata.uid;
        let revision = pod.metadata.revision();
        let was_available = before.get(uid).is_some_and(is_available);
        if !was_available && is_available(pod) {
            self.recoveries.insert(uid.clone(), revision);
        }
        let is_lost = was_available && (is_removed || !is_available(pod));
        let Some((&name, &least)) = self.least.get_key_value(app(pod)).filter(|_| is_lost) else {
            return;
        };
        if !pod.is_ready() || Condition::is_true(&pod.status.conditions, "DisruptionTarget") {
            return self.failures.push((name, revision));
        }
        // A rollout may delete a pod that is not available, whatever is left.
        if self
            .recoveries
            .get(uid)
            .is_some_and(|at| at + IN_FLIGHT >= revision)
        {
            return;
        }
        self.replaced += 1;
        let left = before
            .values()
            .filter(|other| app(other) == name && is_available(other))
            .count()
            - 1;
        let unknown = self
            .failures
            .iter()
            .filter(|(of, at)| *of == name && at + IN_FLIGHT >= revision);
        assert!(
            left + unknown.count() >= least,
            "deleting {} at revision {revision} leaves {left} pods available, {least} are needed",
            pod.metadata.name
        );
    }

    /// Number of available pods that were deleted.
    pub(in crate::cluster) fn replaced(&self) -> usize {
        self.replaced
    }
}

fn app(pod: &Pod) -> &str {
    pod.metadata.labels.get("app").map_or("", String::as_str)
}

fn is_available(pod: &Pod) -> bool {
    pod.is_ready() && !pod.metadata.is_deleting()
}

#[cfg(test)]
mod tests {
    use skep_test_kit::{pod, start};

    use super::*;

    /// Of two pods, one of which is needed, `a` fails at revision 1, and `b` is deleted.
    fn delete_after_failure(revision: u64) {
        let web = |name| pod(name).uid(name).label("app", "web");
        let mut pods: Objects<Pod> = ["a", "b"]
            .map(|name| (name.to_owned(), web(name).ready().build()))
            .into();
        let mut availability = Availability::new([("web", 1)]);
        availability.observe(&pods, &web("a").revision(1).build(), false);
        pods.remove("a");
        availability.observe(
            &pods,
            &web("b").ready().deleting(start()).revision(revision).build(),
            false,
        );
        assert_eq!(availability.replaced(), 1);
    }

    /// The only pod becomes ready at revision 1, and is deleted.
    fn delete_after_recovery(revision: u64) {
        let web = || pod("a").uid("a").label("app", "web");
        let only = |pod: Pod| Objects::from([("a".to_owned(), pod)]);
        let mut availability = Availability::new([("web", 1)]);
        availability.observe(&only(web().build()), &web().ready().revision(1).build(), false);
        let deleted = web().ready().deleting(start()).revision(revision).build();
        availability.observe(&only(web().ready().build()), &deleted, false);
        assert_eq!(availability.replaced(), 0);
    }

    #[test]
    fn a_recovery_may_overtake_a_deletion() {
        delete_after_recovery(2);
    }

    #[test]
    #[should_panic(expected = "leaves 0 pods available")]
    fn a_pod_that_has_long_recovered_is_needed() {
        delete_after_recovery(100);
    }

    #[test]
    fn a_failure_may_overtake_a_deletion() {
        delete_after_failure(2);
    }

    #[test]
    #[should_panic(expected = "leaves 0 pods available, 1 are needed")]
    fn the_deletion_of_a_needed_pod_is_noticed() {
        delete_after_failure(100);
    }
}
