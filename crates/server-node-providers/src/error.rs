//! Failures of provisioning.

/// The part of a provider's message that goes into a status.
const MESSAGE_CHARS_MAX: usize = 300;

/// Why a step of provisioning has failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProviderError {
    /// The provider has refused the call, or answered nonsense.
    #[error("{0}")]
    Failed(String),
    /// There was no answer: the call may have had its effect.
    #[error("{0}")]
    Unanswered(String),
    /// The cluster's state cannot be read or written.
    #[error("{0}")]
    Cluster(String),
}

/// A provider's text on one short line.
pub(crate) fn excerpt(text: &str) -> String {
    text.trim()
        .chars()
        .map(|c| if c.is_control() { ' ' } else { c })
        .take(MESSAGE_CHARS_MAX)
        .collect()
}
