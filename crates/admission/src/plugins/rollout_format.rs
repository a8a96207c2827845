//! Refuses rollout settings while some server could not follow them.

use skep_api::{
    FieldError, Object, Reason,
    rollout::{self, Policy},
};

use crate::review::{Outcome, Review};

pub(crate) fn check(review: &Review<'_>, object: &Object) -> Outcome {
    if review.state.format() < rollout::FORMAT
        && rollout::KINDS.contains(&object.kind())
        && Policy::of(object).supervised
    {
        let message = format!("rollout settings need all servers at format {}", rollout::FORMAT);
        return Err(vec![FieldError::new(
            "metadata.annotations",
            Reason::NotSupported,
            message,
        )]);
    }
    Ok(Vec::new())
}
