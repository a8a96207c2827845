//! The file that holds a data directory's machine key, encrypted by the TPM.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use serde::{Deserialize, Serialize};
use skep_sys::file::{Durability, Mode, replace, sync_dir};

use super::{
    creds,
    key::{MachineKey, known},
    scope::Scope,
};
use crate::sealer::Sealer;

pub(super) const REMEDY: &str = "repeat this machine's `skep install` with `--tpm --recovery-key-file FILE` to seal the keys \
                                 anew, or with `--no-tpm --recovery-key-file FILE` to go on without a TPM";

/// The most components in the relative path of a key file.
const DEPTH_MAX: usize = 3;

/// The seal of a data directory. While its file exists, key files are written sealed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Seal {
    pub(super) directory: PathBuf,
    pub(super) scope: Scope,
}

/// The content of a [`Seal`]. It holds no secret.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Credential {
    /// As [`MachineKey::id`].
    pub key_id: String,
    /// The PCRs that it is bound to, such as `0+7`.
    pub pcrs: String,
    /// The output of `systemd-creds encrypt`.
    pub encrypted: String,
}

impl Credential {
    /// Seals a key, and checks that the TPM unseals it. Blocks.
    pub fn new(key: &MachineKey, pcrs: &str) -> io::Result<Self> {
        let credential = Self {
            key_id: key.id(),
            pcrs: pcrs.to_owned(),
            encrypted: creds::encrypt(&key.recovery_key(), pcrs)?.as_str().to_owned(),
        };
        credential.unseal()?;
        Ok(credential)
    }

    fn unseal(&self) -> io::Result<MachineKey> {
        let key: MachineKey = creds::decrypt(&self.encrypted)?.parse()?;
        if key.id() != self.key_id {
            return Err(io::Error::other("the credential holds another key"));
        }
        Ok(key)
    }
}

impl Seal {
    /// The seal of a daemon's data directory; neither has to exist.
    pub fn new(directory: &Path, scope: Scope) -> Self {
        Self {
            directory: directory.to_owned(),
            scope,
        }
    }

    /// The existing seal that covers a key file.
    pub fn of(file: &Path) -> Option<Self> {
        let file = std::path::absolute(file).ok()?;
        file.ancestors().skip(1).take(DEPTH_MAX).find_map(|directory| {
            let relative = file.strip_prefix(directory).ok()?.to_str()?;
            let scopes = Scope::ALL.into_iter().filter(|scope| scope.covers(relative));
            scopes.map(|scope| Self::new(directory, scope)).find(Self::exists)
        })
    }

    /// The seal's file.
    pub fn path(&self) -> PathBuf {
        self.directory.join(self.scope.stem()).with_extension("tpm")
    }

    /// The place of the join token among the key files.
    pub fn token_file(&self) -> PathBuf {
        self.path().with_extension("token")
    }

    /// True if the directory is sealed.
    pub fn exists(&self) -> bool {
        self.path().exists()
    }

    /// Reads the file.
    pub fn load(&self) -> io::Result<Credential> {
        Ok(serde_json::from_slice(&fs::read(self.path())?)?)
    }

    /// Replaces the file durably.
    pub fn save(&self, credential: &Credential) -> io::Result<()> {
        replace(
            &self.path(),
            serde_json::to_vec(credential)?,
            Mode::PRIVATE,
            Durability::Synced,
        )
    }

    /// Removes the file durably. No key file may be sealed any more.
    pub fn remove(&self) -> io::Result<()> {
        if self.exists() {
            fs::remove_file(self.path())?;
        }
        sync_dir(&self.directory)
    }

    /// Asks the TPM for the key, and remembers it. Blocks.
    pub fn unseal(&self) -> io::Result<MachineKey> {
        let key = self.load().and_then(|credential| credential.unseal());
        key.inspect(MachineKey::remember).map_err(|error| {
            io::Error::other(format!(
                "cannot unseal {} ({error}): {REMEDY}",
                self.path().display()
            ))
        })
    }

    pub(super) fn sealer(&self) -> io::Result<Sealer> {
        if let Ok(credential) = self.load()
            && let Some(sealer) = known(|sealer| sealer.knows(&credential.key_id))
        {
            return Ok(sealer);
        }
        Ok(self.unseal()?.sealer())
    }
}
