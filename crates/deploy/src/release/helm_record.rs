//! The labels of the Secrets in which Helm records revisions.

use serde_json::Value;
use skep_client::{Header, ResourceId};

pub(super) use skep_api::marks::BUNDLE as LABEL;

/// A revision, from the labels of the Secret in which Helm records it.
pub(super) struct Record {
    pub id: ResourceId,
    pub revision: u64,
    pub status: String,
    /// That of the chart and values, if an installation of a bundle made this revision.
    pub fingerprint: Option<String>,
    /// True if such an installation made this revision, or the one that it rolls back to.
    pub is_labelled: bool,
}

impl Record {
    pub(super) fn of(secret: &Value) -> Option<Self> {
        let label = |name: &str| Header::of(secret).label(name);
        let revision = label("version")?.parse::<u32>().ok()?.into();
        let fingerprint = label(LABEL).and_then(|value| value.strip_suffix(&format!("-{revision}")));
        Some(Self {
            id: ResourceId::of_document(secret)?,
            revision,
            status: label("status")?.to_owned(),
            fingerprint: fingerprint.map(str::to_owned),
            is_labelled: label(LABEL).is_some(),
        })
    }
}
