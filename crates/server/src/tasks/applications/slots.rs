//! [`Slots`]: limits the pulls that run at once, so that the slow sources of one namespace do not hold up the others.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
};

use skep_sys::Locked;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

const PULLS_MAX: usize = 8;
const PULLS_OF_NAMESPACE_MAX: usize = 4;

pub(super) struct Slots {
    all: Arc<Semaphore>,
    /// Of the namespaces with a pull that runs or waits.
    by_namespace: Mutex<BTreeMap<String, Arc<Semaphore>>>,
}

impl Default for Slots {
    fn default() -> Self {
        Self {
            all: Arc::new(Semaphore::new(PULLS_MAX)),
            by_namespace: Mutex::default(),
        }
    }
}

impl Slots {
    /// Waits for a slot, which is free again when the result is dropped.
    pub(super) async fn take(&self, namespace: &str) -> [OwnedSemaphorePermit; 2] {
        let own = {
            let mut known = self.by_namespace.locked();
            known.retain(|_, slots| Arc::strong_count(slots) > 1);
            let new = || Arc::new(Semaphore::new(PULLS_OF_NAMESPACE_MAX));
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
        let take = |namespace| Vec::from_iter((0..20).filter_map(|_| slots.take(namespace).now_or_never()));
        let taken = ["a", "b", "c"].map(take);
        assert_eq!(taken.each_ref().map(Vec::len), [4, 4, 0]);
        drop(taken);
        assert_eq!(take("c").len(), 4);
    }
}
