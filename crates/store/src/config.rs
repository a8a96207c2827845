//! Configuration of a store.

use std::{fmt, path::PathBuf, sync::Arc, time::Duration};

use crate::{Member, Transport, Vault};

/// Configuration of a store.
#[derive(Clone)]
pub struct StoreConfig {
    /// The data directory; created if it does not exist.
    pub dir: PathBuf,
    /// This server. Its number is fixed once the directory is in use; a new name or address is announced to the other servers.
    pub member: Member,
    /// How to initialize an empty directory.
    pub start: Start,
    /// Connections to the other servers; `None` for a single server.
    pub transport: Option<Arc<dyn Transport>>,
    /// Heartbeat interval of a leader; followers start an election after about seven intervals without one. Timeouts grow
    /// while disks or links are slower than this. A single server sends none.
    pub heartbeat: Duration,
    /// Transfers the leadership to another voter whenever it has it.
    pub is_witness: bool,
    /// Periodic backups; disabled if `None`.
    pub backups: Option<BackupConfig>,
    /// A snapshot is taken once this many entries were logged since the last one.
    pub snapshot_entries: u64,
    /// A snapshot is taken once this many bytes were logged since the last one.
    pub snapshot_bytes: u64,
    /// The largest entry in bytes, as written to the log.
    pub entry_bytes_max: usize,
    /// Writes are refused while the file system has fewer free bytes than this.
    pub free_bytes_min: u64,
    /// Encrypts everything that is written to the directory; `None` writes plaintext. An unencrypted directory is encrypted when
    /// it is opened; an encrypted one cannot be opened without a vault.
    pub vault: Option<Arc<dyn Vault>>,
    /// Slows the log's disk down, for simulations.
    pub disk_delay: Option<DiskDelay>,
}

/// Returns the additional time that the next write takes to become durable.
pub type DiskDelay = Arc<dyn Fn() -> Duration + Send + Sync>;

/// How to initialize an empty directory. A directory that is in use is opened as it is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Start {
    /// Create a new cluster with this server.
    #[default]
    Init,
    /// Wait until the leader of a cluster adds this server.
    Join,
}

/// Periodic backups in the directory `backups`, readable by [`crate::restore`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BackupConfig {
    /// Interval between backups; skipped if nothing has changed.
    pub interval: Duration,
    /// Number of backups to keep.
    pub keep: usize,
}

impl StoreConfig {
    /// Server 1 of a single-server cluster in this directory, with thresholds for a small cluster.
    pub fn new(dir: impl Into<PathBuf>) -> Self {
        Self {
            dir: dir.into(),
            member: Member::new(1, "", ""),
            start: Start::Init,
            transport: None,
            heartbeat: Duration::from_millis(100),
            is_witness: false,
            backups: None,
            snapshot_entries: 20_000,
            snapshot_bytes: 16 * 1024 * 1024,
            entry_bytes_max: 8 * 1024 * 1024,
            free_bytes_min: 32 * 1024 * 1024,
            vault: None,
            disk_delay: None,
        }
    }

    /// Sets the server.
    #[must_use]
    pub fn member(self, member: Member) -> Self {
        Self { member, ..self }
    }

    /// Makes the server join a cluster.
    #[must_use]
    pub fn join(self) -> Self {
        Self {
            start: Start::Join,
            ..self
        }
    }

    /// Sets the transport to the other servers.
    #[must_use]
    pub fn transport(self, transport: Arc<dyn Transport>) -> Self {
        Self {
            transport: Some(transport),
            ..self
        }
    }

    /// Sets the vault that encrypts the directory.
    #[must_use]
    pub fn vault(self, vault: Arc<dyn Vault>) -> Self {
        Self {
            vault: Some(vault),
            ..self
        }
    }
}

impl fmt::Debug for StoreConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("StoreConfig")
            .field("dir", &self.dir)
            .field("member", &self.member)
            .field("start", &self.start)
            .field("transport", &self.transport.is_some())
            .field("vault", &self.vault.as_ref().map(|vault| vault.label()))
            .finish_non_exhaustive()
    }
}
