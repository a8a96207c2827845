//! The pods to create and to delete so that a job runs the desired number.

use skep_api::{Pod, Time};

/// Brings the pods to the number that is wanted.
#[derive(Default)]
pub(super) struct Adjustment<'a> {
    /// Pods to delete.
    pub(super) surplus: Vec<&'a Pod>,
    /// Pods to create: their completion indexes, if the job has any.
    pub(super) missing: Vec<Option<i32>>,
    /// When more pods may be created.
    pub(super) not_before: Option<Time>,
}

impl Adjustment<'_> {
    /// Notes that a pod has to wait until this time.
    pub(super) fn wait(&mut self, until: Time) {
        self.not_before = Some(self.not_before.map_or(until, |earlier| earlier.min(until)));
    }
}

/// A count in the spec; 1 if it is left out.
pub(super) fn size(count: Option<i32>) -> usize {
    usize::try_from(count.unwrap_or(1)).unwrap_or(0)
}
