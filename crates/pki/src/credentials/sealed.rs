//! Credentials with the secrets encrypted at rest; the trusted CAs stay in plaintext.

use std::path::{Path, PathBuf};

use zeroize::Zeroizing;

use super::{BUNDLE_FILE, Credentials, IDENTITY_FILE, JOINING_FILE};
use crate::{KeyPairFile, SealError, Sealer, TrustError, files};

/// The beginning of a plaintext file; encrypted data never begins like this.
const PEM: &[u8] = b"-----BEGIN";

/// The directory of a machine's credentials, and the sealer that encrypts the secrets in it.
///
/// Plaintext files written by [`Credentials::save`] are readable as well; [`SealedDirectory::reseal`] encrypts them.
#[derive(Clone, Debug)]
pub struct SealedDirectory {
    path: PathBuf,
    sealer: Sealer,
}

impl SealedDirectory {
    /// The directory at this path, which need not exist yet.
    pub fn new(path: impl Into<PathBuf>, sealer: Sealer) -> Self {
        let path = path.into();
        Self { path, sealer }
    }

    /// Path of the directory.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Loads the credentials; `None` if there are none yet.
    ///
    /// # Errors
    /// If the files cannot be read or decrypted, or do not match.
    pub fn load(&self) -> Result<Option<Credentials>, SealError> {
        let identity = self.read(IDENTITY_FILE)?;
        let bundle = files::read_text(&self.path.join(BUNDLE_FILE))?;
        let (Some(identity), Some(bundle)) = (identity, bundle) else {
            return Ok(None);
        };
        Ok(Some(Credentials::from_pem(&identity, &bundle)?))
    }

    /// As [`Credentials::key_to_join`]. A key that can no longer be decrypted is replaced.
    ///
    /// # Errors
    /// If the directory cannot be created, or the files cannot be read or written.
    pub fn key_to_join(&self) -> Result<KeyPairFile, SealError> {
        if let Some(present) = openable(self.load())?.flatten() {
            return Ok(present.into_key());
        }
        if let Some(pem) = openable(self.read(JOINING_FILE))?.flatten() {
            return Ok(KeyPairFile::from_pem(&pem)?);
        }
        files::make_private_directory(&self.path)?;
        let key = KeyPairFile::generate();
        self.write(JOINING_FILE, &key.pem())?;
        Ok(key)
    }

    /// Saves credentials in the directory, which is created with mode 0700 if it is missing.
    ///
    /// # Errors
    /// If the files cannot be written. The previous credentials remain readable then.
    pub fn save(&self, credentials: &Credentials) -> Result<(), SealError> {
        files::make_private_directory(&self.path)?;
        // CAs first, as in `Credentials::save`.
        let bundle = credentials.bundle().to_pem();
        files::write_private(&self.path.join(BUNDLE_FILE), bundle.as_bytes())?;
        self.write(IDENTITY_FILE, &credentials.identity_pem())?;
        files::remove(&self.path.join(JOINING_FILE))?;
        Ok(())
    }

    /// Encrypts files that are in plaintext or under an older key with the sealer's newest key.
    ///
    /// # Errors
    /// If a file cannot be read, decrypted or written.
    pub fn reseal(&self) -> Result<(), SealError> {
        for file in [IDENTITY_FILE, JOINING_FILE] {
            let stored = files::read(&self.path.join(file))?.map(Zeroizing::new);
            let outdated = stored.is_some_and(|stored| !self.sealer.has_sealed(&stored));
            if outdated && let Some(pem) = self.read(file)? {
                self.write(file, &pem)?;
            }
        }
        Ok(())
    }

    fn read(&self, file: &str) -> Result<Option<Zeroizing<String>>, SealError> {
        let path = self.path.join(file);
        let Some(stored) = files::read(&path)?.map(Zeroizing::new) else {
            return Ok(None);
        };
        let plain = if stored.starts_with(PEM) {
            stored
        } else {
            Zeroizing::new(self.sealer.open(file.as_bytes(), &stored)?)
        };
        let text = std::str::from_utf8(&plain);
        let text = text.map_err(|error| TrustError::unreadable("a key's file", error))?;
        Ok(Some(Zeroizing::new(text.to_owned())))
    }

    fn write(&self, file: &str, pem: &str) -> Result<(), SealError> {
        let sealed = self.sealer.seal(file.as_bytes(), pem.as_bytes());
        files::write_private(&self.path.join(file), &sealed)?;
        Ok(())
    }
}

/// `None` if the data is encrypted with a key that is gone.
fn openable<T>(read: Result<T, SealError>) -> Result<Option<T>, SealError> {
    match read {
        Ok(read) => Ok(Some(read)),
        Err(SealError::OtherKey(_)) => Ok(None),
        Err(error) => Err(error),
    }
}
