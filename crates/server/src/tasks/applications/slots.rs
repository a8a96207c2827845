//! [`Slots`]: limits the pulls that run at once, so that the slow sources of one namespace do not hold up the others.

use skep_api::ApplicationSource;

use crate::shares::{Quota, Share, Shares};

const PULLS: Quota = Quota {
    common: 8,
    of_each: 4,
    spare: 0,
};

/// The share of the pulls that wait for other pulls.
const WAITING: Quota = Quota {
    common: 6,
    of_each: 3,
    spare: 0,
};

pub(super) struct Slots {
    pulls: Shares<String>,
    waiting: Shares<String>,
}

impl Default for Slots {
    fn default() -> Self {
        Self {
            pulls: Shares::new(PULLS),
            waiting: Shares::new(WAITING),
        }
    }
}

impl Slots {
    /// Waits for a slot, which is free again when the result is dropped. The pulls that wait for others never get all slots.
    pub(super) async fn take(&self, namespace: &str, waits_for_others: bool) -> Vec<Share> {
        let mut permits = Vec::new();
        if waits_for_others {
            permits.push(self.waiting.take(namespace.to_owned()).await);
        }
        permits.push(self.pulls.take(namespace.to_owned()).await);
        permits
    }
}

/// A bundle's rollback depends on the applications that read its snapshot, so its pull stays until they are healthy.
pub(super) fn waits_for_others(source: &ApplicationSource) -> bool {
    source.has_bundles() && source.rollback_on_failure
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
