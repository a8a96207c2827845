//! Requests to promote or abort a rollout.

use super::{REQUEST, RolloutStatus};
use crate::ObjectMeta;

/// A user's request to a rollout.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Request {
    /// End the current pause or check.
    Promote,
    /// Skip all remaining pauses and checks.
    PromoteFull,
    /// Return to the stable revision.
    Abort,
}

impl Request {
    /// The value of the annotation. It names the revision and step that the person saw, so that a late or repeated request
    /// never acts on another one.
    pub fn text(self, seen: &RolloutStatus) -> String {
        match self {
            Self::Promote => format!("promote {} {}", seen.revision, seen.step),
            Self::PromoteFull => format!("promote {} full", seen.revision),
            Self::Abort => format!("abort {}", seen.revision),
        }
    }

    /// The workload's request, if it applies to the rollout as it is now.
    pub fn of(meta: &ObjectMeta, status: &RolloutStatus) -> Option<Self> {
        let text = meta
            .annotations
            .get(REQUEST)
            .filter(|_| status.is_leaving_stable())?;
        let mut all = [Self::Promote, Self::PromoteFull, Self::Abort].into_iter();
        all.find(|request| request.text(status) == *text)
    }
}
