//! [`Slots`]: limits the pulls that run at once, so that the slow sources of one namespace do not hold up the others.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
};

use skep_api::ApplicationSource;
use skep_sys::Locked;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

const PULLS_MAX: usize = 8;
const PULLS_OF_NAMESPACE_MAX: usize = 4;

/// The share of the pulls that wait for other pulls.
const WAITING_MAX: usize = 6;
const WAITING_OF_NAMESPACE_MAX: usize = 3;

pub(super) struct Slots {
    pulls: Limit,
    waiting: Limit,
}

struct Limit {
    all: Arc<Semaphore>,
    of_namespace_max: usize,
    /// Of the namespaces with a pull that runs or waits.
    by_namespace: Mutex<BTreeMap<String, Arc<Semaphore>>>,
}

impl Default for Slots {
    fn default() -> Self {
        Self {
            pulls: Limit::new(PULLS_MAX, PULLS_OF_NAMESPACE_MAX),
            waiting: Limit::new(WAITING_MAX, WAITING_OF_NAMESPACE_MAX),
        }
    }
}

impl Slots {
    /// Waits for a slot, which is free again when the result is dropped. The pulls that wait for others never get all slots.
    pub(super) async fn take(&self, namespace: &str, waits_for_others: bool) -> Vec<OwnedSemaphorePermit> {
        let mut permits = Vec::new();
        if waits_for_others {
            permits.extend(self.waiting.take(namespace).await);
        }
        permits.extend(self.pulls.take(namespace).await);
        permits
    }
}

/// A bundle's rollback depends on the applications that read its snapshot, so its pull stays until they are healthy.
pub(super) fn waits_for_others(source: &ApplicationSource) -> bool {
    source.has_bundles() && source.rollback_on_failure
}

impl Limit {
    fn new(max: usize, of_namespace_max: usize) -> Self {
        Self {
            all: Arc::new(Semaphore::new(max)),
            of_namespace_max,
            by_namespace: Mutex::default(),
        }
    }

    async fn take(&self, namespace: &str) -> [OwnedSemaphorePermit; 2] {
        let own = {
            let mut known = self.by_namespace.locked();
            known.retain(|_, slots| Arc::strong_count(slots) > 1);
            let new = || Arc::new(Semaphore::new(self.of_namespace_max));
            known.entry(namespace.to_owned()).or_insert_with(new).clone()
        };
        let permits = [own.acquire_owned().await, self.all.clone().acquire_owned().await];
        permits.map(|permit| permit.expect("nobody closes the semaphores"))
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    #[test]
    fn one_namespace_leaves_slots_for_the_others() {
        let slots = Slots::default();
        let take =
            |namespace| Vec::from_iter((0..20).filter_map(|_| slots.take(namespace, false).now_or_never()));
        let taken = ["a", "b", "c"].map(take);
        assert_eq!(taken.each_ref().map(Vec::len), [4, 4, 0]);
        drop(taken);
        assert_eq!(take("c").len(), 4);
    }

    #[test]
    fn roots_that_wait_leave_slots_for_their_children() {
        let slots = Slots::default();
        let take = |namespace, waits| {
            Vec::from_iter((0..20).filter_map(|_| slots.take(namespace, waits).now_or_never()))
        };
        let roots = ["a", "b", "c"].map(|namespace| take(namespace, true));
        assert_eq!(roots.each_ref().map(Vec::len), [3, 3, 0]);
        assert_eq!(
            ["a", "b", "c"].map(|namespace| take(namespace, false).len()),
            [1, 1, 2]
        );
    }
}
