//! [`Step`]: the unit of a pass to which a hang or a crash is attributed.

use skep_api::{Kind, ObjectKey};

/// A piece of a pass: one task's work on one key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Step<'a> {
    /// The name of a controller, or of another part of the pass.
    pub task: &'a str,
    /// The kind of the object that `key` names; `None` if the key is a uid.
    pub kind: Option<Kind>,
    /// `None` for work on many objects at once, which cannot be set aside.
    pub key: Option<&'a ObjectKey>,
}

impl<'a> Step<'a> {
    /// A task's work on many objects at once.
    pub fn whole(task: &'a str) -> Self {
        Self {
            task,
            kind: None,
            key: None,
        }
    }

    /// A task's work on the object whose uid is the name of this key.
    pub fn of_uid(task: &'a str, uid: &'a ObjectKey) -> Self {
        Self {
            key: Some(uid),
            ..Self::whole(task)
        }
    }
}
