//! Node leases: in memory only, so that heartbeats never touch the log.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Mutex,
    time::Instant,
};

use skep_api::{Kind, Node, Object, ObjectKey, Pod, Time};
use skep_controllers::Lease;
use skep_state::{State, StateEvent};
use skep_sys::Locked;

/// The last heartbeat of each node. Measured by the monotonic clock, so that no lease expires because somebody set
/// the server's.
#[derive(Debug, Default)]
pub(crate) struct Leases(Mutex<BTreeMap<String, Instant>>);

impl Leases {
    /// Records a heartbeat of the node.
    pub(crate) fn renew(&self, node: &str) {
        let mut leases = self.0.locked();
        match leases.get_mut(node) {
            Some(renewed) => *renewed = Instant::now(),
            None => {
                leases.insert(node.to_owned(), Instant::now());
            }
        }
    }

    /// Grants a fresh lease to every node, also to a deleted one that still has pods. A new leader begins with this.
    pub(crate) fn grant(&self, state: &State) {
        let now = Instant::now();
        let nodes = state.list::<Node>(None).map(|node| &node.metadata.name);
        let of_pods = state.list::<Pod>(None).map(|pod| &pod.spec.node_name);
        let names: BTreeSet<&String> = nodes.chain(of_pods).filter(|name| !name.is_empty()).collect();
        let fresh = names.into_iter().map(|node| (node.clone(), now));
        self.0.locked().extend(fresh);
    }

    /// Handles a change that `state` contains. A deleted node gets a fresh lease if it has pods: they wait
    /// for it to register again.
    pub(crate) fn follow(&self, state: &State, event: &StateEvent) {
        if event.after.is_some() {
            return;
        }
        let node = match event.before.as_deref() {
            Some(Object::Node(node)) => &node.metadata.name,
            Some(Object::Pod(pod)) => &pod.spec.node_name,
            _ => return,
        };
        if state.get::<Node>(&ObjectKey::cluster(node)).is_some() {
            return;
        }
        if state.pods_on(node).next().is_none() {
            self.0.locked().remove(node);
        } else if event.kind == Kind::Node {
            self.renew(node);
        }
    }

    /// The leases of those among `names` that are nodes, as times of a clock that shows `now`.
    pub(crate) fn of<'a>(&self, names: impl Iterator<Item = &'a str>, now: Time) -> BTreeMap<String, Lease> {
        let leases = self.0.locked();
        let at = |renewed: &Instant| {
            let age = i64::try_from(renewed.elapsed().as_millis()).unwrap_or(i64::MAX);
            Time::from_millis(now.as_millis().saturating_sub(age))
        };
        let found = names.filter_map(|name| leases.get_key_value(name));
        found
            .map(|(node, renewed)| (node.clone(), Lease { renewed: at(renewed) }))
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clock_that_is_set_makes_no_lease_older() {
        let leases = Leases::default();
        leases.renew("a");
        for shown in [
            Time::from_secs(5_000),
            Time::from_secs(5_000 + 3600),
            Time::from_secs(1400),
        ] {
            assert!(
                shown
                    .since(leases.of(["a"].into_iter(), shown)["a"].renewed)
                    .as_secs()
                    < 60,
                "{shown}"
            );
        }
    }
}
