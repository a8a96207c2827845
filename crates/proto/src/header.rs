//! [`Header`]: the kind and metadata of any document, read in place.

use serde_json::Value;

/// A view of the fields that all kinds share. It decodes nothing, so it also serves manifests that are invalid, of a custom
/// kind, or newer than this client. A text that is missing is empty.
#[derive(Clone, Copy, Debug)]
pub struct Header<'a>(&'a Value);

impl<'a> Header<'a> {
    /// The header of a document.
    pub fn of(document: &'a Value) -> Self {
        Self(document)
    }

    /// Such as `Deployment`.
    pub fn kind(self) -> &'a str {
        self.0["kind"].as_str().unwrap_or_default()
    }

    /// Such as `apps/v1`.
    pub fn api_version(self) -> &'a str {
        self.0["apiVersion"].as_str().unwrap_or_default()
    }

    /// The API group; empty for the core group.
    pub fn group(self) -> &'a str {
        self.api_version().split_once('/').map_or("", |(group, _)| group)
    }

    /// The object's name.
    pub fn name(self) -> &'a str {
        self.meta("name").as_str().unwrap_or_default()
    }

    /// Empty if the document states none.
    pub fn namespace(self) -> &'a str {
        self.meta("namespace").as_str().unwrap_or_default()
    }

    /// Empty until the object is created.
    pub fn uid(self) -> &'a str {
        self.meta("uid").as_str().unwrap_or_default()
    }

    /// The revision of the object's last change.
    pub fn resource_version(self) -> &'a str {
        self.meta("resourceVersion").as_str().unwrap_or_default()
    }

    /// The value of a label.
    pub fn label(self, key: &str) -> Option<&'a str> {
        self.meta("labels")[key].as_str()
    }

    /// The value of an annotation.
    pub fn annotation(self, key: &str) -> Option<&'a str> {
        self.meta("annotations")[key].as_str()
    }

    /// True once the object's deletion has begun.
    pub fn is_deleting(self) -> bool {
        !self.meta("deletionTimestamp").is_null()
    }

    /// True if finalizers delay a deletion.
    pub fn has_finalizers(self) -> bool {
        !self.meta("finalizers").is_null()
    }

    /// True if the object has owner references.
    pub fn has_owners(self) -> bool {
        !self.meta("ownerReferences").is_null()
    }

    /// True if the document lists field managers; an ordinary read omits them.
    pub fn has_managers(self) -> bool {
        !self.meta("managedFields").is_null()
    }

    fn meta(self, field: &str) -> &'a Value {
        &self.0["metadata"][field]
    }
}
