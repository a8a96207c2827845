//! The interface for encrypting the store's files. Keys are managed by the caller.

use std::{fmt, io, sync::Arc};

/// The longest [`Vault::label`] in bytes.
pub const LABEL_BYTES_MAX: usize = 4096;

/// Encrypts and decrypts the store's files. Called for every record of the log, from threads that must not block.
///
/// The key can change while a store runs. Data under the old key must stay readable until [`crate::Store::reseal`] has
/// returned.
pub trait Vault: Send + Sync + 'static {
    /// Identifies the current key. The label is stored in plaintext in each file and in the directory's identity. If it
    /// changes, the store encrypts its data again.
    fn label(&self) -> String;

    /// Encrypts bytes for one place (associated data), which has to be the same for decryption.
    fn seal(&self, aad: &[u8], plain: &[u8]) -> Vec<u8>;

    /// Decrypts bytes that were encrypted for this place with the current or an earlier key.
    ///
    /// # Errors
    /// If the key is not available, the associated data differs, or the data was changed.
    fn open(&self, aad: &[u8], sealed: &[u8]) -> Result<Vec<u8>, VaultError>;
}

/// Why data cannot be decrypted. The messages are fragments of a sentence.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum VaultError {
    /// The key is not available.
    #[error("{0}")]
    NoKey(String),
    /// The data was changed, or was encrypted for another place.
    #[error("{0}")]
    Changed(String),
}

impl VaultError {
    /// The reason, if a file could not be read because its key is not available.
    pub(crate) fn no_key_in(error: &io::Error) -> Option<String> {
        let inner = error.get_ref()?.downcast_ref::<Self>()?;
        matches!(inner, Self::NoKey(_)).then(|| inner.to_string())
    }
}

/// The vault, if there is one, and the handling of plaintext.
#[derive(Clone, Default)]
pub(crate) struct Seal {
    vault: Option<Arc<dyn Vault>>,
    /// Set while a plaintext directory is being encrypted: plaintext records are accepted.
    clear_ok: bool,
}

impl Seal {
    pub(crate) fn new(vault: Option<Arc<dyn Vault>>) -> Self {
        Self {
            vault,
            clear_ok: false,
        }
    }

    /// As `self`, but accepting plaintext files.
    pub(crate) fn or_clear(&self) -> Self {
        Self {
            vault: self.vault.clone(),
            clear_ok: true,
        }
    }

    pub(crate) fn vault(&self) -> Option<&Arc<dyn Vault>> {
        self.vault.as_ref()
    }

    /// The label of the current key; `None` if nothing is encrypted.
    pub(crate) fn label(&self) -> Option<String> {
        self.vault.as_ref().map(|vault| vault.label())
    }

    /// Decrypts data for this place.
    pub(crate) fn open(&self, aad: &[u8], sealed: &[u8]) -> io::Result<Vec<u8>> {
        let vault = self
            .vault
            .as_ref()
            .ok_or_else(|| refused(VaultError::NoKey("no key was given".to_owned())))?;
        vault.open(aad, sealed).map_err(refused)
    }

    /// Checks that plaintext is acceptable here.
    pub(crate) fn pass_clear(&self) -> io::Result<()> {
        match self.vault {
            Some(_) if !self.clear_ok => Err(refused(VaultError::Changed(
                "it is not sealed, and all else here is".to_owned(),
            ))),
            _ => Ok(()),
        }
    }
}

impl fmt::Debug for Seal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Seal({:?})", self.label())
    }
}

fn refused(why: VaultError) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, why)
}

#[cfg(test)]
pub(crate) mod testing {
    //! A vault for unit tests.

    use skep_pki::Sealer;

    use super::{Arc, Seal, Vault, VaultError};

    struct Keyed(Sealer);

    impl Vault for Keyed {
        fn label(&self) -> String {
            self.0.key_id()
        }

        fn seal(&self, aad: &[u8], plain: &[u8]) -> Vec<u8> {
            self.0.seal(aad, plain)
        }

        fn open(&self, aad: &[u8], sealed: &[u8]) -> Result<Vec<u8>, VaultError> {
            let opened = self.0.open(aad, sealed);
            opened.map_err(|error| VaultError::Changed(error.to_string()))
        }
    }

    /// Encrypts with a key derived from this byte.
    pub(crate) fn keyed(key: u8) -> Seal {
        Seal::new(Some(Arc::new(Keyed(Sealer::new(&[key; 32])))))
    }
}
