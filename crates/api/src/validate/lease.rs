//! Validates leases.

use super::meta;
use crate::{LeaseSpec, errors::Errors, path::Path};

pub(super) fn check(spec: &LeaseSpec, path: &Path<'_>, errors: &mut Errors) {
    if let Some(seconds) = spec.lease_duration_seconds {
        meta::between(
            seconds,
            1,
            i32::MAX.into(),
            &path.field("leaseDurationSeconds"),
            errors,
        );
    }
    if let Some(transitions) = spec.lease_transitions {
        meta::non_negative(transitions, &path.field("leaseTransitions"), errors);
    }
}
