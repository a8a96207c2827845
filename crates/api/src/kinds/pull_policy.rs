//! The pull policy of containers and image volumes.

use serde::{Deserialize, Serialize};

/// When an image is pulled.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum ImagePullPolicy {
    /// Where the node does not have it.
    #[default]
    IfNotPresent,
    /// Before each start.
    Always,
    /// Not at all: it must be on the node.
    Never,
}
