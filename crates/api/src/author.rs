//! [`Author`]: who made a change.

use serde::{Deserialize, Serialize};

/// The client behind a write.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Author {
    /// The user's name.
    pub user: String,
    /// The field manager, such as `helm`; empty for deletions.
    pub manager: String,
}
