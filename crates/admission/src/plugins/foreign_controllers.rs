//! Keeps the controllers of charts on standby whose kinds skep serves itself.
//!
//! Such a controller acts only while it holds its Lease, and logs why it cannot have it. The rest of its chart runs as usual.

use skep_api::{FieldError, Kind, Object, Reason};

use crate::review::{Outcome, Review};

/// The name of a Lease, the program that elects its leader with it, and the kinds that it would act on.
const LEASES: [(&str, &str, &str); 2] = [
    (
        "cert-manager-controller",
        "cert-manager's controller",
        "Certificates and Issuers",
    ),
    (
        "snapshot-controller-leader",
        "snapshot-controller",
        "VolumeSnapshots",
    ),
];

/// # Errors
/// If the object is the Lease of such a controller.
pub(crate) fn check(_: &Review<'_>, object: &Object) -> Outcome {
    let is_named = |name: &str| object.kind() == Kind::Lease && object.meta().name == name;
    let Some((_, program, kinds)) = LEASES.into_iter().find(|(name, ..)| is_named(name)) else {
        return Ok(Vec::new());
    };
    let message =
        format!("skep serves {kinds} itself, so {program} stays on standby: it may be scaled to zero");
    Err(vec![FieldError::new("metadata.name", Reason::Forbidden, message)])
}
