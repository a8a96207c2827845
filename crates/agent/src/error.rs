//! Why an agent ended.

use std::path::PathBuf;

use skep_agent_runtime::RuntimeError;
pub(crate) use skep_sys::with_causes;

/// Why an agent ended. An unavailable engine or server never ends it; the agent waits for them.
#[derive(Debug, thiserror::Error)]
pub enum AgentError {
    /// The configuration is invalid.
    #[error("{0}")]
    Config(String),
    /// The data directory cannot be used.
    #[error("cannot use the data directory {path}; check that it is writable")]
    DataDir {
        /// The directory.
        path: PathBuf,
        /// The cause.
        #[source]
        source: std::io::Error,
    },
    /// The engine's address is invalid.
    #[error("cannot reach the container engine; check docker_host")]
    Engine(#[source] RuntimeError),
    /// Another agent uses the data directory.
    #[error(
        "another agent uses the data directory {0}: stop skep on this machine first, or choose another directory"
    )]
    Taken(PathBuf),
    /// The node's certificate, key or join token is invalid.
    #[error(transparent)]
    Trust(#[from] skep_pki::TrustError),
    /// The cluster refused the node.
    #[error("the cluster refuses this machine")]
    Join(#[from] skep_pki::EnrollError),
    /// A task of the agent ended unexpectedly; this is a bug.
    #[error("the agent's {0} ended unexpectedly")]
    PartEnded(&'static str),
}
