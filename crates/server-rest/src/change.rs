//! [`Change`]: the event that a watch delivers for one object.

use std::sync::Arc;

use skep_api::Object;

/// A change of one object.
#[derive(Clone, Debug)]
pub struct Change {
    /// Relative to the selection: an object that leaves it is deleted.
    pub r#type: ChangeType,
    /// The revision of the change.
    pub revision: u64,
    /// The version after the change; for a deletion, before it.
    pub stored: Arc<Object>,
    /// The version before a modification.
    pub before: Option<Arc<Object>>,
}

impl Change {
    /// The object with the revision of the change, from which clients resume.
    pub fn object(&self) -> Arc<Object> {
        let mut object = self.stored.clone();
        if self.r#type == ChangeType::Deleted {
            Arc::make_mut(&mut object).meta_mut().resource_version = self.revision.to_string();
        }
        object
    }
}

/// The type of a watch event, relative to the watch's selectors.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ChangeType {
    /// The object has entered the selection.
    Added,
    /// The object has changed within the selection.
    Modified,
    /// The object has left the selection.
    Deleted,
}
