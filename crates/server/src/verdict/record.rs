//! [`Record`]: what the receivers have heard, kept across restarts as far as the disk allows.

use std::{
    fs,
    path::{Path, PathBuf},
    sync::Arc,
};

use skep_observe_verdict::notify::Notified;
use skep_store::Vault;
use skep_sys::file::{self, Durability, Mode};
use tokio::sync::watch;

use crate::blocking;

/// The file in the data directory, and its associated data. It is encrypted like the log, as findings quote objects.
const FILE: &str = "notified";

/// What the receivers have heard. If it is lost, they hear of the open findings once more.
pub(crate) struct Record {
    notified: watch::Sender<Notified>,
    path: PathBuf,
    vault: Arc<dyn Vault>,
}

impl Record {
    pub(crate) fn open(directory: &Path, vault: Arc<dyn Vault>) -> Self {
        let path = directory.join(FILE);
        let plain = fs::read(&path)
            .ok()
            .and_then(|sealed| vault.open(FILE.as_bytes(), &sealed).ok());
        let notified = plain.and_then(|plain| serde_json::from_slice(&plain).ok());
        Self {
            notified: watch::Sender::new(notified.unwrap_or_default()),
            path,
            vault,
        }
    }

    pub(super) fn get(&self) -> Notified {
        self.notified.borrow().clone()
    }

    pub(super) fn to_json(&self) -> Vec<u8> {
        serde_json::to_vec(&*self.notified.borrow()).expect("its keys are strings")
    }

    /// Takes a copy that is later than its own.
    pub(super) fn advance(&self, other: Notified) {
        self.notified.send_if_modified(|own| {
            let is_later = other.serial() > own.serial();
            if is_later {
                *own = other;
            }
            is_later
        });
    }

    /// Returns at the next change.
    pub(super) async fn changed(&self) {
        // The sender lives as long as this.
        drop(self.notified.subscribe().changed().await);
    }

    /// Writes each change. A stalled disk holds up only this future.
    pub(super) async fn keep_on_disk(&self) {
        let mut changes = self.notified.subscribe();
        while changes.changed().await.is_ok() {
            let sealed = self.vault.seal(FILE.as_bytes(), &self.to_json());
            let path = self.path.clone();
            let written =
                blocking::spawn(move || file::replace(&path, sealed, Mode::PRIVATE, Durability::Synced));
            if let Ok(Err(error)) = written.await {
                tracing::warn!(%error, "cannot record what the receivers have heard");
            }
        }
    }
}
