//! Errors of keys and certificates.

/// Errors of keys and certificates.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// A secret lacks an entry.
    #[error("it has no entry `{0}`")]
    NoEntry(String),
    /// An entry of a secret is not text.
    #[error("`{0}` is not text in PEM")]
    NoText(String),
    /// There is no certificate that can be read.
    #[error("`tls.crt` holds no certificate in PEM: {0}")]
    NoCertificate(String),
    /// There is no private key that can be read.
    #[error("`tls.key` holds no private key in PEM of RSA, ECDSA (P-256, P-384) or Ed25519")]
    NoKey,
    /// The key is another certificate's.
    #[error("`tls.key` is not the key of the certificate in `tls.crt`")]
    OtherKey,
    /// The certificate may not sign others.
    #[error("the certificate in `tls.crt` is not that of a CA: a Certificate for one has `isCA: true`")]
    NoCa,
    /// The CA's certificate has expired.
    #[error("the CA has expired at {0}: replace it")]
    Expired(skep_api::Time),
    /// A name or a part of the subject cannot be written into a certificate.
    #[error("`{0}` cannot be written into a certificate")]
    Name(String),
    /// No key of RSA can be made.
    #[error("no RSA key of {0} bits can be made")]
    NoRsaKey(usize),
    /// A key or a signature cannot be made.
    #[error("no certificate can be made: {0}")]
    Unmade(#[from] rcgen::Error),
}
