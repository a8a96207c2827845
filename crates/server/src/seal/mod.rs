//! Encryption at rest: the server's key, and the wait for its passphrase.

mod opener;
mod service;
mod wait;

use std::{
    path::{Path, PathBuf},
    sync::{Arc, RwLock},
};

pub use opener::{Opener, label_of};
pub(crate) use service::SealService;
use skep_pki::{KeyFile, Keys, SealError, Sealer};
use skep_store::{Vault, VaultError};
use skep_sys::RwLocked;
use tokio_util::sync::CancellationToken;

use crate::{ServerConfig, ServerError, history, listeners::Local};

/// The file with the key, in the data directory.
const KEY_FILE: &str = "seal.key";

/// The path of the key file of the server with this data directory.
pub fn key_file(data_dir: &Path) -> PathBuf {
    data_dir.join(KEY_FILE)
}

/// The store's vault, with a key that can be rotated.
pub(crate) struct KeyVault(RwLock<(Sealer, String)>);

impl KeyVault {
    fn of(sealer: Sealer, label: String) -> Arc<Self> {
        Arc::new(Self(RwLock::new((sealer, label))))
    }

    /// Encrypts with the newest of these keys from now on.
    fn change(&self, keys: &Keys) {
        *self.0.write_locked() = sealing(keys);
    }

    fn sealer(&self) -> Sealer {
        self.0.read_locked().0.clone()
    }
}

/// The vault for a store with these keys.
pub(crate) fn vault(keys: &Keys) -> Arc<KeyVault> {
    let (sealer, label) = sealing(keys);
    KeyVault::of(sealer, label)
}

fn sealing(keys: &Keys) -> (Sealer, String) {
    let sealer = keys.sealer();
    let label = format!("key {}", sealer.key_id());
    (sealer, label)
}

impl Vault for KeyVault {
    fn label(&self) -> String {
        self.0.read_locked().1.clone()
    }

    fn seal(&self, context: &[u8], plain: &[u8]) -> Vec<u8> {
        self.sealer().seal(context, plain)
    }

    fn open(&self, context: &[u8], sealed: &[u8]) -> Result<Vec<u8>, VaultError> {
        self.sealer().open(context, sealed).map_err(|error| match error {
            SealError::OtherKey(id) => VaultError::NoKey(format!(
                "with key {id}, which is not at hand: restore the file {KEY_FILE} that held it"
            )),
            other => VaultError::Changed(other.to_string()),
        })
    }
}

/// The keys of a starting server. If they are protected by a passphrase, the server only accepts `skep server unlock` on
/// its socket until it has them; `None` at shutdown.
pub(crate) async fn unlocked(
    config: &ServerConfig,
    local: &mut Local,
    shutdown: &CancellationToken,
) -> Result<Option<Keys>, ServerError> {
    match KeyFile::open(&key_file(&config.data_dir)).map_err(|error| failed(&error.into()))? {
        KeyFile::Open(keys) => Ok(Some(keys)),
        KeyFile::Locked(locked) => {
            tracing::warn!(
                "this server's key is protected by a passphrase: waiting for `skep server unlock`"
            );
            if let Some(on_locked) = &config.locked {
                on_locked.notify_one();
            }
            let keys = wait::for_passphrase(locked, local, shutdown).await?;
            if keys.is_some() {
                tracing::info!("unlocked");
            }
            Ok(keys)
        }
    }
}

/// Encrypts the history with the current key, and deletes the older keys unless part of the data directory still needs them. Blocks.
///
/// # Errors
/// If the key file cannot be written.
pub(crate) fn forget_old(keys: &mut Keys, data_dir: &Path, vault: &Arc<KeyVault>) -> Result<(), ServerError> {
    if let Err(error) = skep_observe_history::reseal(&history::directory(data_dir), vault.clone()) {
        tracing::warn!(%error, "the history cannot be encrypted with the current key: older keys are kept");
        return Ok(());
    }
    if !skep_store::is_sealed_with(data_dir, &vault.label())? {
        return Ok(());
    }
    keys.forget_old().map_err(|error| failed(&error))
}

/// Converts an error of the key, with its cause.
pub(crate) fn failed(error: &SealError) -> ServerError {
    let cause = std::error::Error::source(error).map_or(String::new(), |cause| format!(": {cause}"));
    ServerError::Trust(format!("{error}{cause}"))
}
