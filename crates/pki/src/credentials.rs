//! Credentials of a machine or user: a key, its certificate, and the trusted CAs.

mod sealed;

use std::path::Path;

use rustls::pki_types::{CertificateDer, pem::PemObject};
use zeroize::Zeroizing;

pub use sealed::SealedDirectory;

use crate::{Bundle, Certificate, Identity, KeyPairFile, TrustError, files};

/// Key and certificate are in one file, so that they always match.
const IDENTITY_FILE: &str = "identity.pem";

const BUNDLE_FILE: &str = "ca.pem";

/// The key of a machine that has requested a certificate but not received it yet.
const JOINING_FILE: &str = "joining.pem";

/// A key, its certificate (with the cross-certificates), and the trusted CAs.
#[derive(Debug)]
pub struct Credentials {
    key: KeyPairFile,
    chain: Vec<CertificateDer<'static>>,
    certificate: Certificate,
    bundle: Bundle,
}

impl Credentials {
    /// Combines the results of a join or renewal.
    ///
    /// # Errors
    /// If a part cannot be parsed, the certificate is for another key, or it has no identity.
    pub fn new(key: KeyPairFile, certificate_pem: &str, bundle: Bundle) -> Result<Self, TrustError> {
        let chain: Vec<_> = CertificateDer::pem_slice_iter(certificate_pem.as_bytes())
            .collect::<Result<_, _>>()
            .map_err(|error| TrustError::unreadable("the certificate", error))?;
        let leaf = chain
            .first()
            .ok_or_else(|| TrustError::unreadable("the certificate", "there is none"))?;
        let certificate = Certificate::from_der(leaf.clone())?;
        if !key.fits(&certificate) {
            return Err(TrustError::NotAccepted("it is for another key".to_owned()));
        }
        if certificate.identity.is_none() {
            return Err(TrustError::NotAccepted(
                "its subject is nobody of a cluster".to_owned(),
            ));
        }
        Ok(Self {
            key,
            chain,
            certificate,
            bundle,
        })
    }

    /// Loads the credentials of a directory; `None` if there are none yet.
    ///
    /// # Errors
    /// If the files cannot be read or do not match.
    pub fn load(directory: &Path) -> Result<Option<Self>, TrustError> {
        let identity = files::read_text(&directory.join(IDENTITY_FILE))?.map(Zeroizing::new);
        let bundle = files::read_text(&directory.join(BUNDLE_FILE))?;
        let (Some(identity), Some(bundle)) = (identity, bundle) else {
            return Ok(None);
        };
        Self::from_pem(&identity, &bundle).map(Some)
    }

    /// Parses the formats of [`Credentials::identity_pem`] and the bundle.
    fn from_pem(identity: &str, bundle: &str) -> Result<Self, TrustError> {
        Self::new(
            KeyPairFile::from_pem(identity)?,
            identity,
            Bundle::from_pem(bundle)?,
        )
    }

    /// The key for joining a cluster: that of existing credentials, or else a persistent one, so that a retry uses the same
    /// key. Joining is idempotent for a key: it is admitted again if the first answer was lost.
    ///
    /// # Errors
    /// If the directory cannot be created, or the files cannot be read or written.
    pub fn key_to_join(directory: &Path) -> Result<KeyPairFile, TrustError> {
        if let Some(present) = Self::load(directory)? {
            return Ok(present.into_key());
        }
        files::make_private_directory(directory)?;
        KeyPairFile::open(&directory.join(JOINING_FILE))
    }

    /// Saves the credentials in a directory, which is created with mode 0700 if it is missing.
    ///
    /// # Errors
    /// If the files cannot be written. The previous credentials remain readable then.
    pub fn save(&self, directory: &Path) -> Result<(), TrustError> {
        files::make_private_directory(directory)?;
        // CAs first: if the second write fails, the new bundle still trusts the CA of the old certificate.
        files::write_private(&directory.join(BUNDLE_FILE), self.bundle.to_pem().as_bytes())?;
        files::write_private(&directory.join(IDENTITY_FILE), self.identity_pem().as_bytes())?;
        files::remove(&directory.join(JOINING_FILE))
    }

    /// The identity in the certificate.
    pub fn identity(&self) -> &Identity {
        self.certificate
            .identity
            .as_ref()
            .expect("checked when they were put together")
    }

    /// The leaf certificate.
    pub fn certificate(&self) -> &Certificate {
        &self.certificate
    }

    /// The leaf certificate and the cross-certificates, in PEM.
    pub fn certificate_pem(&self) -> String {
        self.chain
            .iter()
            .map(|der| crate::pem::certificate(der))
            .collect()
    }

    /// The key and the certificate, in PEM.
    fn identity_pem(&self) -> Zeroizing<String> {
        let key = self.key.pem();
        Zeroizing::new([key.as_str(), &self.certificate_pem()].concat())
    }

    /// The key.
    pub fn key(&self) -> &KeyPairFile {
        &self.key
    }

    fn into_key(self) -> KeyPairFile {
        self.key
    }

    /// The trusted CAs.
    pub fn bundle(&self) -> &Bundle {
        &self.bundle
    }

    pub(crate) fn chain(&self) -> &[CertificateDer<'static>] {
        &self.chain
    }
}
