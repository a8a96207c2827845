//! Reads the files, slot and DRBD device of one copy.

use std::path::PathBuf;

use skep_agent_runtime::blocking::blocking;
use skep_volume_replication::Stored;

use super::{
    files,
    slot::{Connection, Slot},
    status::Status,
};
use crate::{Result, directory::Directory};

/// A copy's files and device at one moment.
#[derive(Clone, Debug, Default)]
pub(super) struct Local {
    /// Empty if the class's `path` is missing.
    pub(super) location: PathBuf,
    /// `None` without the files.
    pub(super) stored: Option<Stored>,
    pub(super) slot: Option<Slot>,
    /// `None` while the device is down.
    pub(super) status: Option<Status>,
    pub(super) connection: Option<Connection>,
    /// Empty without a slot.
    pub(super) secret: String,
}

impl Local {
    /// Blocks.
    pub(super) fn read(directory: &Directory) -> Result<Self> {
        let mut local = Self::default();
        if let Ok(location) = directory.location() {
            (local.stored, local.location) = (files::load(&location.path), location.path.clone());
        }
        if let Some(slot) = Slot::find(&directory.slot_owner()) {
            (local.slot, local.status) = (Some(slot), slot.status()?);
            (local.connection, local.secret) = (slot.connection(), slot.secret()?);
        }
        Ok(local)
    }

    pub(super) async fn store(&self, stored: Option<Stored>) -> Result<()> {
        let (Some(stored), location) = (stored, self.location.clone()) else {
            return Ok(());
        };
        blocking(move || files::store(&location, stored)).await
    }
}
