//! Signs the certificates that `Certificate` objects ask for: with their own keys, with a CA in a secret, or through an ACME server.
//!
//! Which certificate is due, and what its status says, is decided in `skep_controllers::certificates`. A [`PrivateKey`] is made or
//! read, an [`Authority`] or [`acme`] signs for it, and [`read`] parses the content of a secret.

pub mod acme;
mod authority;
mod content;
mod error;
mod key;
mod request;
#[cfg(test)]
mod tests;
mod x509;

pub use authority::{Authority, self_signed};
pub use content::read;
pub use error::Error;
pub use key::PrivateKey;
pub use request::csr;

use base64::{Engine, prelude::BASE64_STANDARD};
use skep_api::{Secret, StringMap};

/// The entry of a secret with the certificate, followed by those of the CAs between it and the root.
pub const CERTIFICATE: &str = "tls.crt";

/// The entry with the private key.
pub const KEY: &str = "tls.key";

/// The entry with the certificate of the root.
pub const CA: &str = "ca.crt";

/// A certificate that was just signed, in PEM.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Issued {
    /// The certificate, followed by those of the CAs between it and the root.
    pub chain: String,
    /// The certificate of the root; `None` if clients know it already.
    pub ca: Option<String>,
}

impl Issued {
    /// The entries of the secret that holds it, with the private key in PEM.
    pub fn entries(&self, key: &str) -> StringMap {
        let own = [(CERTIFICATE, self.chain.as_str()), (KEY, key)];
        let ca = self.ca.as_deref().map(|ca| (CA, ca));
        let encoded = own.into_iter().chain(ca);
        encoded
            .map(|(name, text)| (name.to_owned(), BASE64_STANDARD.encode(text)))
            .collect()
    }
}

/// The text of a secret's entry.
///
/// # Errors
/// If there is none.
pub fn entry(secret: &Secret, name: &str) -> Result<String, Error> {
    let text = secret
        .data
        .get(name)
        .ok_or_else(|| Error::NoEntry(name.to_owned()))?;
    let bytes = BASE64_STANDARD.decode(text).ok();
    let text = bytes.and_then(|bytes| String::from_utf8(bytes).ok());
    text.ok_or_else(|| Error::NoText(name.to_owned()))
}
