//! Images as table rows.

use skep_api::{Image, Time};

use super::{AGE, Column, NAME, shown};
use crate::age::age;

pub(super) const COLUMNS: &[Column] = &[
    NAME,
    shown("REFERENCE", "string", "The name that pods use."),
    shown("SIZE", "string", "Of its manifests and blobs."),
    shown("ORIGIN", "string", "Where it came from."),
    shown("PINNED", "boolean", "Whether it is exempt from pruning."),
    AGE,
];

pub(super) fn row(Image { metadata, spec }: &Image, now: Time) -> Vec<String> {
    vec![
        metadata.name.clone(),
        spec.reference.clone(),
        format!("{:.1}MB", spec.size as f64 / 1e6),
        spec.origin.clone(),
        spec.pinned.to_string(),
        age(now, metadata.creation_timestamp),
    ]
}
