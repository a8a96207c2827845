//! Tracks since when nodes have been unready, as observed by this leader.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use skep_api::{
    ConditionStatus, Kind, Node, NodeCondition, NodeConditionType, Time, autoscaling::SCALE_DOWN,
};
use skep_state::{State, StateEvent};

use crate::pods::versions;

/// If more nodes than this are unready, and at least [`WIDESPREAD_PERCENT`], the cause is assumed to be the network. Both
/// numbers are those of Kubernetes' node lifecycle controller, which counts by zone; here the whole cluster counts.
const UNREADY_FEW: usize = 2;
const WIDESPREAD_PERCENT: usize = 55;

/// The unready nodes, and since when. Kept in the leader's memory, on a monotonic clock.
///
/// Only what the leader has observed counts. If it finds a node unready at the start of its term or at the end of a
/// widespread outage, the node first gets the time of a lease to report.
#[derive(Clone, Debug, Default)]
pub struct Outages {
    nodes: BTreeMap<String, Outage>,
    /// The members of `nodes` that the autoscaler removes: they are no evidence of a network failure.
    retired: BTreeSet<String>,
    widespread: bool,
    /// When a write of this leader last failed to reach the log.
    write_failed_at: Option<Duration>,
}

#[derive(Clone, Copy, Debug)]
struct Outage {
    ready: ConditionStatus,
    /// `None` until the leader's clock is known.
    since: Option<Duration>,
    /// True if the node was unready when the leader first saw it.
    found: bool,
}

impl Outages {
    /// Loads the unready nodes of the state.
    pub fn of(state: &State) -> Self {
        let retired = state
            .list::<Node>(None)
            .filter(|node| is_retired(node) && unready(node).is_some());
        let unready = state.list::<Node>(None).filter_map(|node| {
            let ready = unready(node)?;
            let since = None;
            let found = true;
            Some((node.metadata.name.clone(), Outage { ready, since, found }))
        });
        let mut outages = Self {
            nodes: unready.collect(),
            retired: retired.map(|node| node.metadata.name.clone()).collect(),
            widespread: false,
            write_failed_at: None,
        };
        outages.widespread = outages.are_widespread(state);
        outages
    }

    /// Sets the time; has to be called before events are processed or outages queried.
    pub fn set_time(&mut self, at: Duration) {
        for outage in self.nodes.values_mut().filter(|outage| outage.since.is_none()) {
            outage.since = Some(at);
        }
    }

    /// Processes an event that `state` includes already. True if a widespread outage has ended: the times of the remaining
    /// nodes restart.
    pub fn follow(&mut self, state: &State, event: &StateEvent, at: Duration) -> bool {
        let Some((_, after)) = versions::<Node>(event) else {
            return false;
        };
        match after.and_then(unready) {
            None => drop(self.nodes.remove(&event.key.name)),
            Some(ready) => {
                let known = self.nodes.get(&event.key.name);
                if known.is_none_or(|known| known.ready != ready) {
                    let since = Some(at);
                    let found = false;
                    self.nodes
                        .insert(event.key.name.clone(), Outage { ready, since, found });
                }
            }
        }
        if after.is_some_and(|node| is_retired(node) && unready(node).is_some()) {
            self.retired.insert(event.key.name.clone());
        } else {
            self.retired.remove(&event.key.name);
        }
        let was_widespread = self.widespread;
        self.widespread = self.are_widespread(state);
        let has_ended = was_widespread && !self.widespread;
        if has_ended {
            for outage in self.nodes.values_mut() {
                (outage.since, outage.found) = (Some(at), true);
            }
        }
        has_ended
    }

    /// Records that a write has not reached the log.
    pub(crate) fn write_failed(&mut self, at: Duration) {
        self.write_failed_at = Some(at);
    }

    /// The time until the state can be trusted again to show which nodes are ready, if it cannot now. A leader without a quorum
    /// cannot record that the other nodes have fallen silent too.
    pub(super) fn unsure_for(&self, at: Duration, lease: Duration) -> Option<Duration> {
        let end = self.write_failed_at? + lease;
        (at < end).then(|| end - at)
    }

    /// The unready nodes.
    pub fn nodes(&self) -> impl Iterator<Item = &str> {
        self.nodes.keys().map(String::as_str)
    }

    /// True if so many nodes are unready that the network is the likely cause, or none is ready.
    pub fn is_widespread(&self) -> bool {
        self.widespread
    }

    /// The number of unready nodes.
    pub(crate) fn count(&self) -> usize {
        self.nodes.len()
    }

    /// Start of the node's outage, on the wall clock that shows `now` at `at`; `None` if it is ready.
    pub(super) fn since(&self, node: &str, now: Time, at: Duration, lease: Duration) -> Option<Time> {
        let outage = self.nodes.get(node)?;
        let mut since = outage.since.unwrap_or(at);
        if outage.found {
            since += lease;
        }
        Some(if since > at {
            now.plus(since - at)
        } else {
            let age = i64::try_from((at - since).as_millis()).unwrap_or(i64::MAX);
            Time::from_millis(now.as_millis().saturating_sub(age))
        })
    }

    fn are_widespread(&self, state: &State) -> bool {
        let [unready, all] =
            [self.nodes.len(), state.count(Kind::Node)].map(|count| count.saturating_sub(self.retired.len()));
        unready > 0 && (unready >= all || unready > UNREADY_FEW && unready * 100 >= all * WIDESPREAD_PERCENT)
    }
}

/// The status of the condition Ready of an unready node; `None` if it is ready, or has not reported yet.
fn unready(node: &Node) -> Option<ConditionStatus> {
    let ready = NodeCondition::find(&node.status.conditions, NodeConditionType::Ready)?;
    (ready.status != ConditionStatus::True).then_some(ready.status)
}

/// True if the autoscaler takes the node away, so that its silence is no outage.
pub(crate) fn is_retired(node: &Node) -> bool {
    node.spec.taints.iter().any(|taint| taint.key == SCALE_DOWN)
}
