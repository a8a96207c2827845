//! The operating system that a pod is for.

use crate::{OsName, PodSpec};

impl PodSpec {
    /// True if only a node with Windows takes the pod. Charts bring such workloads beside those for Linux.
    pub fn is_for_windows(&self) -> bool {
        self.os.as_ref().is_some_and(|os| os.name == OsName::Windows)
            || self
                .node_selector
                .get("kubernetes.io/os")
                .is_some_and(|os| os == "windows")
    }
}
