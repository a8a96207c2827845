//! [`Placement`]: what the scheduler has decided about one pod.

use skep_api::ObjectKey;
use skep_state::Change;

use crate::EventNote;

/// The changes and events for one pod.
pub(super) struct Placement {
    pub pod: ObjectKey,
    pub uid: String,
    /// The node that the changes bind it to.
    pub node: Option<String>,
    /// Changes of preempted pods; nobody waits for their result.
    pub marks: Vec<Change>,
    pub changes: Vec<Change>,
    pub notes: Vec<EventNote>,
}
