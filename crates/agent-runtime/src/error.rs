//! Errors of the engine.

/// Why a call to the engine failed. The messages are the engine's own.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RuntimeError {
    /// The engine does not answer; retry.
    #[error("the engine does not answer: {0}")]
    Unavailable(String),
    /// The container or image does not exist.
    #[error("{0}")]
    NotFound(String),
    /// The registry refuses the credentials.
    #[error("{0}")]
    Unauthorized(String),
    /// Another container has the address, which may still be terminating; retry.
    #[error("{0}")]
    AddressInUse(String),
    /// The engine lacks CAP_SYS_RESOURCE to set this OOM score; retry with a score of 0.
    #[error("{0}")]
    OomScore(String),
    /// The container cannot run as specified, for example because its program is not in the image; a retry fails in the
    /// same way.
    #[error("{0}")]
    Invalid(String),
    /// The engine failed, or lacks something; this says nothing about the container.
    #[error("{0}")]
    Engine(String),
}

/// Never [`RuntimeError::Unavailable`], which is about the engine and is retried without backoff.
impl From<skep_image_registry::Error> for RuntimeError {
    fn from(error: skep_image_registry::Error) -> Self {
        match error {
            skep_image_registry::Error::NotFound(message) => Self::NotFound(message),
            skep_image_registry::Error::Denied(message) => Self::Unauthorized(message),
            other => Self::Engine(other.to_string()),
        }
    }
}
