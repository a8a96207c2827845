//! [`Opener`], which decrypts snapshot files.

use std::{
    fmt,
    io::{self, Write},
    path::Path,
    sync::Arc,
};

use skep_pki::{Keys, PassphraseKey};
use skep_store::{SealedWriter, Vault};

use super::{KeyVault, vault};
use crate::ServerError;

/// Decrypts snapshot files; the default accepts only unencrypted ones.
#[derive(Clone, Default)]
pub struct Opener(Option<Arc<dyn Vault>>);

/// How a snapshot file is encrypted: the label of a [`PassphraseKey`] stored in it, or the id of a server's key. `None` for
/// plaintext. Blocks.
///
/// # Errors
/// If the file cannot be read, or is not a snapshot.
pub fn label_of(file: &Path) -> Result<Option<String>, ServerError> {
    Ok(skep_store::label_of(file)?)
}

impl Opener {
    pub(crate) fn vault(&self) -> Option<Arc<dyn Vault>> {
        self.0.clone()
    }

    /// Encrypts a snapshot that is written to `out`, so that this opener can decrypt it. Without a key it stays in
    /// plaintext.
    ///
    /// # Errors
    /// If `out` fails.
    pub fn sealing<W: Write>(&self, out: W) -> io::Result<SealedWriter<W>> {
        match self.vault() {
            Some(vault) => SealedWriter::with(out, vault),
            None => SealedWriter::clear(out),
        }
    }
}

impl From<&Keys> for Opener {
    fn from(keys: &Keys) -> Self {
        Self(Some(vault(keys)))
    }
}

impl From<&PassphraseKey> for Opener {
    fn from(key: &PassphraseKey) -> Self {
        Self(Some(KeyVault::of(key.sealer().clone(), key.label().to_owned())))
    }
}

impl fmt::Debug for Opener {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Opener").field(&self.0.is_some()).finish()
    }
}
