//! The defaults that follow from a pod itself, and the warnings about all its defaults.

use skep_api::{Object, Pod, default};

use super::{limit_ranger, pod_security, tier};
use crate::{review::Review, well_known::ADDITIONS_SINCE};

pub(crate) fn spec(_: &mut Review<'_>, pod: &mut Pod) {
    default::of_pod(&pod.metadata, &mut pod.spec);
}

pub(crate) fn requests(_: &mut Review<'_>, pod: &mut Pod) {
    default::requests(&mut pod.spec);
}

pub(crate) fn qos_class(review: &mut Review<'_>, pod: &mut Pod) {
    if review.state.format() >= ADDITIONS_SINCE {
        pod.status.qos_class = Some(pod.spec.qos_class());
    }
}

/// Records the default limits that will be raised to a request. Later, a default cannot be distinguished from a stated limit.
pub(crate) fn find_raised_limits(review: &mut Review<'_>, object: &mut Object) {
    if let Object::Pod(pod) = object {
        review.raised_limits = limit_ranger::raised(review.state, pod);
    }
}

/// Warns of the tier's defaults, of raised limits, and of violations of the namespace's standard in the mode `warn`.
pub(crate) fn warn(review: &mut Review<'_>, object: &mut Object) {
    let Object::Pod(pod) = object else { return };
    let name = tier::name(&pod.metadata).unwrap_or_default();
    review
        .warnings
        .extend(tier::warning(name, "pod", &review.tier_defaults));
    review.warnings.append(&mut review.raised_limits);
    review
        .warnings
        .extend(pod_security::warning(review.state, pod, review.user));
}
