//! Snapshots of the state: written atomically, checksummed, the last two kept.

mod decode;
mod file;
mod framed;
mod frames;
mod head;
mod record;
mod sealed;
mod throttle;

use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard},
};

pub(crate) use file::{ClearFile, SnapshotFile, encode, open, write};
pub(crate) use framed::framed;
pub(crate) use head::Head;
pub use sealed::SealedWriter;
use skep_state::{RestoreError, State};
use skep_sys::{
    Locked,
    file::{Durability, rename},
};
pub(crate) use throttle::WriteLimits;
use tokio::sync::watch;

use crate::{
    OpenError, SnapshotError,
    directory::io_at,
    raft::{LogId, SnapshotMeta},
    vault::{Seal, VaultError},
};

const KEPT: usize = 2;
const EXTENSION: &str = "snapshot";

/// A stored snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotInfo {
    /// Path of the file.
    pub path: PathBuf,
    /// The revision of its state.
    pub revision: u64,
    /// Size of the file.
    pub bytes: u64,
}

/// The result of the last attempt to take a snapshot.
#[derive(Clone, Debug, Default)]
pub(crate) struct Attempt {
    pub(crate) number: u64,
    pub(crate) result: Option<Result<SnapshotInfo, SnapshotError>>,
}

/// The directory of snapshots.
#[derive(Debug)]
pub(crate) struct Snapshots {
    dir: PathBuf,
    seal: Seal,
    limits: Arc<WriteLimits>,
    newest: Mutex<Option<(SnapshotMeta, SnapshotInfo)>>,
    /// Held while the directory changes.
    busy: Mutex<()>,
    attempts: watch::Sender<Attempt>,
}

impl Snapshots {
    /// Opens the directory and reads its newest snapshot.
    pub(crate) fn open(
        dir: PathBuf,
        seal: Seal,
        reserve: u64,
    ) -> Result<(Self, Option<(Head, State)>), OpenError> {
        remove_unfinished(&dir).map_err(io_at(&dir))?;
        let paths = list(&dir).map_err(io_at(&dir))?;
        let loaded = paths.last().map(|path| load(path, &seal)).transpose()?;
        let snapshots = Self {
            dir,
            seal,
            limits: Arc::new(WriteLimits::new(reserve)),
            newest: Mutex::default(),
            busy: Mutex::default(),
            attempts: watch::Sender::default(),
        };
        if let Some((Head { meta, .. }, state)) = &loaded {
            let path = snapshots.path_of(meta);
            let bytes = fs::metadata(&path).map_err(io_at(&path))?.len();
            let revision = state.revision();
            snapshots.set_newest(
                meta,
                SnapshotInfo {
                    path,
                    revision,
                    bytes,
                },
            );
        }
        Ok((snapshots, loaded))
    }

    /// Takes a snapshot. Blocks; the result is also published to [`Snapshots::attempts`].
    pub(crate) fn take(&self, head: &Head, state: &State) -> Result<SnapshotInfo, SnapshotError> {
        let _busy = self.lock();
        let path = self.path_of(&head.meta);
        let result = file::write(&path, head, state, &self.seal, &self.limits)
            .map(|bytes| SnapshotInfo {
                path,
                revision: state.revision(),
                bytes,
            })
            .map_err(|error| SnapshotError::Write(error.to_string()));
        match &result {
            Ok(info) => {
                self.set_newest(&head.meta, info.clone());
                tracing::info!(path = %info.path.display(), revision = info.revision, bytes = info.bytes, "snapshot taken");
            }
            Err(error) => tracing::warn!(%error, "cannot take a snapshot; the log is not compacted"),
        }
        self.attempts.send_modify(|attempt| {
            attempt.number += 1;
            attempt.result = Some(result.clone());
        });
        result
    }

    /// Installs a snapshot received from the leader. Blocks.
    pub(crate) fn install(&self, received: SnapshotFile) -> io::Result<(Head, State)> {
        let _busy = self.lock();
        let (head, state) = match received.contents {
            Some(contents) => *contents,
            None => file::read(&received.path, &self.seal)?,
        };
        let path = self.path_of(&head.meta);
        if path != received.path {
            fs::File::open(&received.path)?.sync_all()?;
            rename(&received.path, &path, Durability::Synced)?;
        }
        let info = SnapshotInfo {
            bytes: fs::metadata(&path)?.len(),
            path,
            revision: state.revision(),
        };
        self.set_newest(&head.meta, info);
        Ok((head, state))
    }

    /// The path at which an incoming snapshot is assembled.
    pub(crate) fn path_of_incoming(&self, transfer: u64) -> PathBuf {
        self.dir.join(format!("incoming-{transfer:016x}.tmp"))
    }

    /// Runs work while no snapshot is added or removed. Blocks.
    pub(crate) fn unchanged<T>(&self, work: impl FnOnce(&Path) -> T) -> T {
        let _busy = self.lock();
        work(&self.dir)
    }

    /// The encryption of the files.
    pub(crate) fn seal(&self) -> &Seal {
        &self.seal
    }

    /// Limits for writing large files.
    pub(crate) fn limits(&self) -> &Arc<WriteLimits> {
        &self.limits
    }

    /// Aborts running writes, and blocks until the directory no longer changes.
    pub(crate) fn settle(&self) {
        self.limits.close();
        drop(self.lock());
    }

    fn lock(&self) -> MutexGuard<'_, ()> {
        self.busy.locked()
    }

    /// The newest snapshot.
    pub(crate) fn newest(&self) -> Option<(SnapshotMeta, SnapshotInfo)> {
        self.newest.locked().clone()
    }

    /// The last entry in the oldest retained snapshot. Earlier log entries are not needed, even if the newest snapshot is
    /// lost.
    pub(crate) fn oldest_kept(&self) -> Option<u64> {
        let paths = list(&self.dir).ok()?;
        paths.len().checked_sub(KEPT).and_then(|at| index_of(&paths[at]))
    }

    pub(crate) fn attempts(&self) -> watch::Receiver<Attempt> {
        self.attempts.subscribe()
    }

    fn set_newest(&self, meta: &SnapshotMeta, info: SnapshotInfo) {
        *self.newest.locked() = Some((meta.clone(), info));
        if let Err(error) = self.prune() {
            tracing::warn!(%error, "cannot remove old snapshots");
        }
    }

    fn prune(&self) -> io::Result<()> {
        let paths = list(&self.dir)?;
        for path in &paths[..paths.len().saturating_sub(KEPT)] {
            fs::remove_file(path)?;
        }
        Ok(())
    }

    fn path_of(&self, meta: &SnapshotMeta) -> PathBuf {
        let id: Option<LogId> = meta.last_log_id;
        self.dir.join(file_name(id))
    }
}

/// The file name of a snapshot that ends with this entry.
pub(crate) fn file_name(last: Option<LogId>) -> String {
    let (index, term) = last.map_or((0, 0), |id| (id.index, id.committed_leader_id().term));
    format!("{index:020}-{term:010}.{EXTENSION}")
}

/// Reads and verifies a snapshot.
pub(crate) fn load(path: &Path, seal: &Seal) -> Result<(Head, State), OpenError> {
    file::read(path, seal).map_err(|source| read_failed(path, source))
}

/// Converts an I/O error of a snapshot.
pub(crate) fn read_failed(path: &Path, source: io::Error) -> OpenError {
    if let Some(why) = VaultError::no_key_in(&source) {
        let path = path.to_owned();
        return OpenError::Sealed { path, why };
    }
    if let Some(why) = too_new(&source) {
        let path = path.to_owned();
        return OpenError::Foreign { path, why };
    }
    match source.kind() {
        io::ErrorKind::InvalidData | io::ErrorKind::UnexpectedEof => OpenError::Snapshot {
            path: path.to_owned(),
            why: describe(&source),
        },
        _ => OpenError::Io {
            path: path.to_owned(),
            source,
        },
    }
}

/// Explains what to do if the snapshot's format is not supported by this program; `None` for other errors.
fn too_new(error: &io::Error) -> Option<String> {
    match error.get_ref()?.downcast_ref::<RestoreError>()? {
        RestoreError::TooNew(why) => Some(why.to_string()),
        _ => None,
    }
}

fn describe(error: &io::Error) -> String {
    match error.kind() {
        io::ErrorKind::UnexpectedEof => "its end is missing".to_owned(),
        _ => error.to_string(),
    }
}

/// The snapshots, oldest first.
pub(crate) fn list(dir: &Path) -> io::Result<Vec<PathBuf>> {
    let mut paths = Vec::new();
    for entry in fs::read_dir(dir)? {
        let path = entry?.path();
        if path.extension().is_some_and(|extension| extension == EXTENSION) && index_of(&path).is_some() {
            paths.push(path);
        }
    }
    paths.sort();
    Ok(paths)
}

fn index_of(path: &Path) -> Option<u64> {
    path.file_stem()?.to_str()?.split('-').next()?.parse().ok()
}

pub(crate) fn remove_unfinished(dir: &Path) -> io::Result<()> {
    for entry in fs::read_dir(dir)? {
        let path = entry?.path();
        if path.extension().is_some_and(|extension| extension == "tmp") {
            fs::remove_file(path)?;
        }
    }
    Ok(())
}
