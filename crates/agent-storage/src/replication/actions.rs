//! Carries out the actions of a copy.

use std::{sync::Arc, time::Duration};

use skep_agent_runtime::blocking::blocking;
use skep_api::PersistentVolume;
use skep_volume_replication::Action;

use super::{
    drbd, fence, files,
    local::Local,
    slot::{Connection, Slot},
};
use crate::{
    Result, Storage, StorageError,
    backup::{backup_lock, end_base},
    directory::Directory,
    id, size_bytes,
    strays::Label,
    users,
};

/// How long an action waits for the file system to be unmounted, which never ends if the device freezes meanwhile.
const UNMOUNT_TIMEOUT: Duration = Duration::from_secs(2);

/// The copy that is acted on.
#[derive(Clone)]
pub(super) struct Target {
    pub(super) storage: Arc<Storage>,
    pub(super) volume: Arc<PersistentVolume>,
    pub(super) directory: Directory,
    /// The connection that the record calls for.
    pub(super) connection: Option<Connection>,
}

impl Target {
    pub(super) async fn run(&self, action: Action, local: &Local) -> Result<()> {
        match (action, local.slot) {
            (Action::Abandon, Some(slot)) => {
                blocking(move || drbd::disconnect(slot)).await?;
                fence::kill_users(&self.storage, id(&self.volume)).await?;
                blocking(move || drbd::fail_io(slot)).await?;
                self.unmount(slot, true).await?;
            }
            (Action::Demote, Some(slot)) => self.unmount(slot, false).await?,
            _ => {}
        }
        let target = self.clone();
        let local = local.clone();
        blocking(move || match (action, local.slot.zip(local.status)) {
            (Action::Create, _) => target.create(),
            (Action::Up, _) => target.up(),
            (Action::Erase, _) => target.erase(),
            (_, None) => Ok(()),
            (Action::Connect { discard }, Some((slot, _))) => target
                .connection
                .map_or(Ok(()), |connection| drbd::connect(slot, &connection, discard)),
            (Action::Disconnect, Some((slot, _))) => drbd::disconnect(slot),
            (Action::Promote { alone }, Some((slot, status))) => {
                files::flush(&local.location)?;
                drbd::promote(slot, alone, status.device.disk)
            }
            (Action::Resume, Some((slot, _))) => drbd::resume(slot),
            (Action::Demote, Some((slot, _))) => drbd::demote(slot),
            (Action::Abandon | Action::Down, Some((slot, _))) => drbd::down(slot),
        })
        .await
    }

    /// Gives the slot back, once the device is down.
    pub(super) async fn release(&self, local: &Local) -> Result<()> {
        let slot = local.slot;
        blocking(move || slot.map_or(Ok(()), |slot| drbd::down(slot).and_then(|()| slot.release()))).await
    }

    pub(super) async fn enlarge(&self) -> Result<()> {
        let directory = self.directory.clone();
        let bytes = size_bytes(&self.volume);
        blocking(move || files::enlarge(&directory.location()?.path, bytes)).await
    }

    /// True if a pod that has not ended has the volume, or may have.
    pub(super) async fn is_in_use(&self) -> bool {
        let target = self.clone();
        blocking(move || target.check_unused().is_err()).await
    }

    fn check_unused(&self) -> Result<()> {
        let mut uses = users::of(&self.storage.data_dir, id(&self.volume))?.into_iter();
        let user = uses.find(|found| !self.storage.has_ended(&found.pod_uid));
        user.map_or(Ok(()), |user| Err(StorageError::InUse(user.pod_name)))
    }

    /// Pods that have ended keep their mounts until they are deleted. Unless `is_forced`, no pod may have come meanwhile.
    async fn unmount(&self, slot: Slot, is_forced: bool) -> Result<()> {
        let alone = self.storage.lock_of(id(&self.volume)).try_write_owned();
        let is_read = !end_base(&self.storage, id(&self.volume)) || alone.is_err();
        if is_read && !is_forced {
            return Err(StorageError::NotNow(
                "it is handed over once it is no longer being read".to_owned(),
            ));
        }
        let target = self.clone();
        let unmounted = blocking(move || {
            let _alone = alone;
            if !is_forced {
                target.check_unused()?;
            }
            fence::unmount(&target.storage.data_dir, slot)
        });
        let late = |_| {
            Err(StorageError::NotNow(
                "its file system is being unmounted".to_owned(),
            ))
        };
        tokio::time::timeout(UNMOUNT_TIMEOUT, unmounted)
            .await
            .unwrap_or_else(late)
    }

    fn create(&self) -> Result<()> {
        self.directory.create_blank(size_bytes(&self.volume))?;
        let location = self.directory.location()?;
        Label::of(&self.volume).map_or(Ok(()), |label| label.write(&location.path))
    }

    fn up(&self) -> Result<()> {
        drbd::load(&self.storage.data_dir)?;
        drbd::up(
            Slot::take(&self.directory.slot_owner())?,
            &self.directory.location()?.path,
        )
    }

    fn erase(&self) -> Result<()> {
        let id = id(&self.volume);
        let locks = [id, &backup_lock(id)].map(|name| self.storage.lock_of(name).try_write_owned());
        if locks.iter().any(std::result::Result::is_err) {
            return Err(StorageError::NotNow(
                "it is erased once it is no longer being read".to_owned(),
            ));
        }
        self.directory.erase()
    }
}
