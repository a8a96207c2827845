//! How far the node isolates pods whose spec leaves it open.

/// The defaults keep the pods of earlier releases running, and so differ from a kubelet's.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IsolationConfig {
    /// Sysctls that pods may set besides the safe ones: names, or beginnings followed by `*`.
    pub unsafe_sysctls: Vec<String>,
    /// Gives the engine's seccomp profile to containers that state none.
    pub seccomp_default: bool,
    /// Restricts token files to `runAsUser` and `fsGroup` also in pods that may start as root, and so change their user.
    pub private_tokens: bool,
    /// Accepts an engine that runs all containers in a user namespace.
    pub userns_remap: bool,
}

impl Default for IsolationConfig {
    fn default() -> Self {
        Self {
            unsafe_sysctls: vec!["*".to_owned()],
            seccomp_default: true,
            private_tokens: false,
            userns_remap: false,
        }
    }
}
