//! Key rotation of a running store: encrypts everything in its directory with the vault's current key.
//!
//! Files are encrypted again. The log is not: a snapshot covers the entries written under the old key, and that part of the
//! log is purged. If the rotation is interrupted, the directory's identity still names the old key, and the next start
//! completes it.

use std::{
    fs, io,
    path::{Path, PathBuf},
    time::Duration,
};

use futures::future::BoxFuture;
use tokio::time::{Instant, sleep, timeout_at};

use crate::{
    OpenError, ResealError, Store,
    blocking::aside,
    directory::{backup_dir, io_at},
    periodic_snapshots,
    raft::LogId,
    reseal::reseal_file,
    snapshot::{self, Snapshots},
    store::Inner,
    vault::Seal,
};

/// Timeout for concurrent operations, such as receiving a snapshot.
const WITHIN: Duration = Duration::from_secs(120);

const POLL_INTERVAL: Duration = Duration::from_millis(100);
const REQUEST_INTERVAL: Duration = Duration::from_secs(1);

impl Store {
    /// Encrypts everything in the directory with the vault's current key. The vault has to keep decrypting with earlier keys
    /// until this returns; afterwards nothing depends on them. Reads and writes continue meanwhile.
    ///
    /// # Errors
    /// If a file cannot be encrypted again, or the log still holds entries under an earlier key after a timeout. Earlier
    /// keys are still needed then, and the next start completes the rotation.
    pub fn reseal(&self) -> BoxFuture<'_, Result<(), ResealError>> {
        Box::pin(async move {
            let inner = self.inner();
            let deadline = Instant::now() + WITHIN;
            // From here on, new files are encrypted with the current key.
            if let Some(last) = inner.log.last() {
                let pending =
                    |_| ResealError::Pending("the log still holds entries that were sealed with it");
                timeout_at(deadline, let_go(inner, last))
                    .await
                    .map_err(pending)??;
            }
            loop {
                let backups = backup_dir(&inner.config.dir);
                let snapshots = inner.snapshots.clone();
                let work = aside(move || reseal_files(&snapshots, &backups, snapshots.seal()));
                let left = work.await.map_err(io_at(&inner.config.dir))??;
                if left == 0 {
                    break;
                }
                if Instant::now() >= deadline {
                    return Err(ResealError::Pending(
                        "a file that was begun with it is still being written",
                    ));
                }
                sleep(POLL_INTERVAL).await;
            }
            let identity = inner.identity.clone();
            let label = inner.snapshots.seal().label();
            let named = aside(move || identity.set_seal(label)).await;
            Ok(named.map_err(io_at(&inner.config.dir))??)
        })
    }
}

/// Waits until the log has purged this entry and all before it.
async fn let_go(inner: &Inner, last: LogId) -> Result<(), ResealError> {
    let stopped = |_| ResealError::Pending("the store is shut down");
    let mut requested: Option<Instant> = None;
    while inner.log.purged().is_none_or(|purged| purged.index < last.index) {
        let covered = inner.snapshots.newest().and_then(|(meta, _)| meta.last_log_id);
        if covered.is_some_and(|covered| covered.index >= last.index) {
            let trigger = inner.raft.trigger();
            trigger.purge_log(last.index).await.map_err(stopped)?;
        } else if requested.is_none_or(|requested| requested.elapsed() >= REQUEST_INTERVAL) {
            // The consensus library silently ignores requests at the wrong moment.
            inner.raft.trigger().snapshot().await.map_err(stopped)?;
            requested = Some(Instant::now());
        }
        sleep(POLL_INTERVAL).await;
    }
    Ok(())
}

/// Encrypts files again; returns the number of files still being written under another key. Blocks.
fn reseal_files(snapshots: &Snapshots, backup_dir: &Path, seal: &Seal) -> Result<usize, ResealError> {
    let label = seal.label();
    let other_key = |path: &PathBuf| match snapshot::open(path, seal) {
        Ok(file) => file.into_label() != label,
        // The file may be incomplete, without its key's label yet.
        Err(error) => error.kind() != io::ErrorKind::NotFound,
    };
    // Unfinished files first: whatever starts from here on uses the current key, and finished files are checked below.
    let mut begun = snapshots.unchanged(unfinished)?;
    if backup_dir.exists() {
        begun.extend(unfinished(backup_dir)?);
    }
    let left = begun.iter().filter(|path| other_key(path)).count();
    snapshots.unchanged(|dir| {
        let paths = snapshot::list(dir).map_err(io_at(dir))?;
        let mut old = paths.iter().filter(|path| other_key(path));
        old.try_for_each(|path| reseal_file(path, seal))
    })?;
    if backup_dir.exists() {
        let paths = periodic_snapshots::all(backup_dir).map_err(io_at(backup_dir))?;
        for path in paths.iter().filter(|path| other_key(path)) {
            match reseal_file(path, seal) {
                // A backup is only a copy, and this one cannot be decrypted anyway.
                Err(error @ (OpenError::Sealed { .. } | OpenError::Snapshot { .. })) => {
                    tracing::warn!(%error, "skipping a backup");
                }
                // The file was deleted in the regular course.
                Err(_) if !path.exists() => {}
                sealed => sealed?,
            }
        }
    }
    Ok(left)
}

/// The unfinished files of a directory.
fn unfinished(dir: &Path) -> Result<Vec<PathBuf>, OpenError> {
    let mut paths = Vec::new();
    for entry in fs::read_dir(dir).map_err(io_at(dir))? {
        let path = entry.map_err(io_at(dir))?.path();
        if path.extension().is_some_and(|extension| extension == "tmp") {
            paths.push(path);
        }
    }
    Ok(paths)
}
