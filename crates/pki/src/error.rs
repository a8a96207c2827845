//! Errors of certificates, keys and tokens.

use std::{io, path::PathBuf};

/// Errors of certificates, keys and tokens.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum TrustError {
    /// A certificate, key or CSR cannot be parsed.
    #[error("{what} cannot be read: {why}")]
    Unreadable {
        /// Such as `the CSR`.
        what: &'static str,
        /// The cause, for people.
        why: String,
    },
    /// The certificate may not be issued.
    #[error("no certificate can be issued: {0}")]
    Refused(String),
    /// A certificate does not meet the requirements.
    #[error("the certificate is not accepted: {0}")]
    NotAccepted(String),
    /// A join token is malformed.
    #[error("the join token is malformed: {0}; copy the whole of it, it begins with `skep1.`")]
    Token(&'static str),
    /// A file cannot be read or written.
    #[error("cannot use {}", path.display())]
    File {
        /// Its path.
        path: PathBuf,
        /// The cause.
        #[source]
        source: io::Error,
    },
}

impl TrustError {
    pub(crate) fn unreadable(what: &'static str, why: impl std::fmt::Display) -> Self {
        Self::Unreadable {
            what,
            why: why.to_string(),
        }
    }
}

/// Why data cannot be decrypted, or a key is not available.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum SealError {
    /// The data was changed, or was encrypted for another context.
    #[error("sealed data cannot be opened: it was changed, or belongs elsewhere")]
    NotAuthentic,
    /// The data was encrypted with another key, given by its id.
    #[error("it was sealed with key {0}, which is not at hand")]
    OtherKey(String),
    /// The data was encrypted by a newer program.
    #[error("sealed data is of version {0}, which this program does not know: use a newer one")]
    Version(u8),
    /// The passphrase is wrong.
    #[error("the passphrase does not fit")]
    Passphrase,
    /// The passphrase is empty.
    #[error("the passphrase is empty")]
    Empty,
    /// No passphrase is set.
    #[error("no passphrase is set for the key")]
    NotGuarded,
    /// There is no key yet.
    #[error("there is no key yet: it is made when the server first starts")]
    NoKey,
    /// The key was rotated too often without encrypting the data again.
    #[error("the key was changed {0} times since the server was last started: start it first")]
    TooManyKeys(usize),
    /// The parameters of the passphrase are invalid.
    #[error("the parameters of the passphrase cannot be read: {0}")]
    Guard(String),
    /// The file cannot be read or written.
    #[error(transparent)]
    File(#[from] TrustError),
}
