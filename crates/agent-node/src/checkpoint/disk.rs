//! The checkpoint's files: the store, its key, and damaged stores that were set aside.

use std::{
    fs,
    io::ErrorKind,
    path::{Path, PathBuf},
    thread,
    time::Duration,
};

use skep_pki::{KeyFile, Sealer, TrustError};
use skep_sys::file::{Durability, rename};

use super::{
    attempts::Attempts,
    error::{CheckpointError, is_damage},
    saved::Saved,
    store::{Changes, Opened, Store, sync_directory},
    trial,
};

/// Free disk space to keep: a store that fills the disk would fail for good.
const FREE_BYTES_MIN: u64 = 16 << 20;

/// The most attempts to open a store that is still being closed.
const BUSY_ATTEMPTS: u32 = 500;
const BUSY_PAUSE: Duration = Duration::from_millis(20);

/// The checkpoint on disk. Its methods block.
pub struct Disk {
    location: Location,
    store: Store,
}

/// Where a checkpoint is, and how it is checked before it is opened.
#[derive(Clone, Debug)]
pub struct Location {
    data_dir: PathBuf,
    check: Vec<String>,
}

impl Disk {
    /// True if an agent's data directory has a checkpoint.
    pub(crate) fn is_in(data_dir: &Path) -> bool {
        data_dir.join("checkpoint").exists()
    }

    /// Opens the checkpoint, after waiting for the store of a previous agent in this process to be closed by sled's threads.
    /// Blocks instead of yielding, so that simulated time does not depend on the machine.
    ///
    /// # Errors
    /// As there.
    pub fn open_once_closed(location: &Location) -> Result<(Self, Saved), CheckpointError> {
        for _ in 1..BUSY_ATTEMPTS {
            match Self::open(location) {
                Err(CheckpointError::Busy) => thread::park_timeout(BUSY_PAUSE),
                opened => return opened,
            }
        }
        Self::open(location)
    }

    /// Opens and reads the checkpoint of a data directory. A damaged one is set aside, and its intact records are copied to a
    /// new one.
    ///
    /// # Errors
    /// If the disk refuses; a later attempt may succeed.
    pub(crate) fn open(location: &Location) -> Result<(Self, Saved), CheckpointError> {
        let attempts = Attempts::new(location.data_dir.join("checkpoint.opening"));
        if !attempts.begin() {
            location.set_aside("opening it has ended the agent before")?;
        }
        let opened = location.open();
        attempts.end();
        let opened = opened?;
        let saved = Saved::read(&opened.documents);
        Ok((
            Self {
                location: location.clone(),
                store: opened.store,
            },
            saved,
        ))
    }

    /// Writes changes; returns once they are durable.
    pub fn write(&mut self, changes: &Changes) -> Result<(), CheckpointError> {
        self.location.check_space()?;
        self.location.writes().during(|| self.store.write(changes))
    }
}

impl Location {
    /// `check` is the command that reads the store first, in a child process.
    pub fn new(data_dir: &Path, check: &[String]) -> Self {
        Self {
            data_dir: data_dir.to_owned(),
            check: check.to_vec(),
        }
    }

    fn open(&self) -> Result<Opened, CheckpointError> {
        let sealer = self.sealer()?;
        if let Some(why) = trial::damage(&self.check, &self.store()) {
            self.set_aside(&why)?;
        }
        match Store::open(&self.store(), &sealer) {
            Ok(opened) if opened.damage > 0 => {
                let why = format!("{} values in it are not what they were", opened.damage);
                self.salvage(opened, &sealer, &why)
            }
            // Power cuts count too, so the records are kept. On a full disk, the copy would lose them.
            Ok(opened) if self.writes().are_exhausted() && self.check_space().is_ok() => {
                self.salvage(opened, &sealer, "the agent has ended twice while writing it")
            }
            Ok(opened) => Ok(opened),
            Err(error) if is_damage(&error) => {
                self.set_aside(&describe(&error))?;
                Store::open(&self.store(), &sealer)
            }
            Err(error) => Err(error),
        }
    }

    /// Creates a new store with the intact records of the old one.
    fn salvage(&self, opened: Opened, sealer: &Sealer, why: &str) -> Result<Opened, CheckpointError> {
        let Opened { store, documents, .. } = opened;
        drop(store);
        self.set_aside(why)?;
        let mut fresh = Store::open(&self.store(), sealer)?;
        let changes: Changes = documents
            .iter()
            .map(|(name, bytes)| (name.clone(), Some(bytes.clone())))
            .collect();
        fresh.store.write(&changes)?;
        fresh.documents = documents;
        Ok(fresh)
    }

    /// Loads the encryption key. Without it, the existing data is unreadable and set aside.
    fn sealer(&self) -> Result<Sealer, CheckpointError> {
        let path = self.data_dir.join("checkpoint.key");
        let why = match KeyFile::find(&path) {
            Ok(Some(file)) => {
                let keys = file.unlock(None).map_err(CheckpointError::Key)?;
                return Ok(keys.sealer());
            }
            Ok(None) => "its key is gone".to_owned(),
            Err(TrustError::File { source, .. }) if source.kind() == ErrorKind::InvalidData => {
                fs::remove_file(&path).map_err(CheckpointError::file(&path))?;
                format!("its key cannot be read: {source}")
            }
            Err(error) => return Err(CheckpointError::Key(error.into())),
        };
        if self.store().exists() {
            self.set_aside(&why)?;
        }
        let made = KeyFile::open(&path).map_err(|error| CheckpointError::Key(error.into()))?;
        made.unlock(None)
            .map(|keys| keys.sealer())
            .map_err(CheckpointError::Key)
    }

    fn set_aside(&self, why: &str) -> Result<(), CheckpointError> {
        let store = self.store();
        let aside = self.data_dir.join("checkpoint.damaged");
        tracing::warn!(
            why,
            "the checkpoint is set aside as {}; a new one begins",
            aside.display()
        );
        for result in [
            fs::remove_dir_all(&aside),
            rename(&store, &aside, Durability::Cached),
        ] {
            match result {
                Err(error) if error.kind() != ErrorKind::NotFound => {
                    return Err(CheckpointError::file(&aside)(error));
                }
                _ => {}
            }
        }
        self.writes().end();
        sync_directory(&self.data_dir)
    }

    fn check_space(&self) -> Result<(), CheckpointError> {
        match crate::gauges::disk(&self.data_dir).map(|disk| disk.available_bytes) {
            Some(free) if free < FREE_BYTES_MIN => Err(CheckpointError::DiskFull(free)),
            _ => Ok(()),
        }
    }

    /// sled panics on some damage only when it writes, which the check before opening does not show.
    fn writes(&self) -> Attempts {
        Attempts::new(self.data_dir.join("checkpoint.writing"))
    }

    fn store(&self) -> PathBuf {
        self.data_dir.join("checkpoint")
    }
}

fn describe(error: &CheckpointError) -> String {
    match std::error::Error::source(error) {
        Some(source) => format!("{error}: {source}"),
        None => error.to_string(),
    }
}
