//! [`Held`]: the scheduler's decisions that wait for their review.

use std::collections::BTreeMap;

use skep_api::ObjectKey;
use skep_state::Change;

use super::placement::Placement;
use crate::Refused;

#[derive(Default)]
pub(super) struct Held {
    waiting: BTreeMap<ObjectKey, Waiting>,
    reviewed: Vec<Reviewed>,
}

struct Waiting {
    placement: Placement,
    is_due_again: bool,
}

pub(super) struct Reviewed {
    pub placement: Placement,
    pub verdict: Result<Vec<Change>, Refused>,
    /// True if the pod would have been tried again meanwhile.
    pub is_due_again: bool,
}

impl Held {
    pub(super) fn hold(&mut self, placement: Placement) {
        let waiting = Waiting {
            placement,
            is_due_again: false,
        };
        self.waiting.insert(waiting.placement.pod.clone(), waiting);
    }

    /// True if a pod of this name waits, and so is not to be scheduled now. It is tried again after the review.
    pub(super) fn defers(&mut self, pod: &ObjectKey) -> bool {
        let reviewed = self.reviewed.iter_mut().filter(|one| one.placement.pod == *pod);
        let waiting = self.waiting.get_mut(pod).map(|one| &mut one.is_due_again);
        let found = waiting
            .into_iter()
            .chain(reviewed.map(|one| &mut one.is_due_again))
            .next();
        found.map(|is_due_again| *is_due_again = true).is_some()
    }

    pub(super) fn release(&mut self, pod: &ObjectKey, verdict: Result<Vec<Change>, Refused>) {
        if let Some(Waiting {
            placement,
            is_due_again,
        }) = self.waiting.remove(pod)
        {
            self.reviewed.push(Reviewed {
                placement,
                verdict,
                is_due_again,
            });
        }
    }

    pub(super) fn take_reviewed(&mut self) -> Vec<Reviewed> {
        std::mem::take(&mut self.reviewed)
    }
}
