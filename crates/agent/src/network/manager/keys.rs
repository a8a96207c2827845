//! The node's private WireGuard keys: a file for each device, which only root reads. They go nowhere but to the kernel.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use skep_api::tunnels::Generation;
use skep_net_kernel::PrivateKey;
use skep_net_plan::links::Slot;
use skep_pki::tpm;

/// A private key. Its file has the key's 32 bytes, then the generation.
#[derive(Clone)]
pub(super) struct Key {
    pub(super) generation: Generation,
    pub(super) private: PrivateKey,
}

impl Key {
    pub(super) fn generate(generation: &Generation) -> Self {
        Self {
            generation: generation.clone(),
            private: PrivateKey(rand::random()),
        }
    }

    /// `None` if the file is missing or damaged: a new key replaces it. A daemon that cannot unseal the file does not start.
    pub(super) fn load(data_dir: &Path, slot: Slot) -> Option<Self> {
        let bytes = tpm::read(&path(data_dir, slot)).ok()?;
        let (private, generation) = bytes.split_first_chunk()?;
        Some(Self {
            generation: String::from_utf8(generation.to_vec()).ok()?,
            private: PrivateKey(*private),
        })
    }

    pub(super) fn save(&self, data_dir: &Path, slot: Slot) -> io::Result<()> {
        let bytes = [&self.private.0, self.generation.as_bytes()].concat();
        tpm::write(&path(data_dir, slot), &bytes)
    }

    pub(super) fn erase(data_dir: &Path, slot: Slot) -> io::Result<()> {
        match fs::remove_file(path(data_dir, slot)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed,
        }
    }
}

fn path(data_dir: &Path, slot: Slot) -> PathBuf {
    data_dir.join(format!("wireguard.{}", slot.letter()))
}
