//! The part of a node's status that says how it starts containers.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::is_default;

/// The runtime and shim sharing of a node's new containers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct NodeEngine {
    /// The runtime of pods without a RuntimeClass, such as `runc` or `crun`.
    pub runtime: String,
    /// True if containers share the engine's shim processes.
    #[serde(skip_serializing_if = "is_default")]
    pub shares_shims: bool,
    /// Changes to the machine that would make its containers cheaper, for people.
    #[serde(skip_serializing_if = "is_default")]
    pub hints: Vec<String>,
}

impl NodeEngine {
    /// The first format with `status.engine`.
    pub const SINCE: u32 = 18;
}

impl fmt::Display for NodeEngine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let shims = if self.shares_shims {
            "shared shims"
        } else {
            "a shim for each container"
        };
        write!(f, "{}, {shims}", self.runtime)
    }
}
