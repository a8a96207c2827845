//! Periodic backups: snapshot files beside the log, of which the newest few are kept.

use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::{Arc, Weak},
    time::{Duration, SystemTime},
};

use futures::future::BoxFuture;
use tokio::time::sleep;

use crate::{
    BackupConfig, Store,
    blocking::aside,
    directory::backup_dir,
    snapshot::{self, Head},
    store::Inner,
};

const EXTENSION: &str = "snapshot";

/// Backups before upgrades are called like this, with their revision; the periodic ones do not displace them.
const BEFORE_UPGRADE: &str = "before-upgrade-";
const BEFORE_UPGRADE_KEPT: usize = 3;

/// Delay after a backup that could not be written.
const RETRY_AFTER: Duration = Duration::from_secs(60);

/// The task that takes backups.
pub(crate) struct Backups {
    inner: Weak<Inner>,
    dir: PathBuf,
    config: BackupConfig,
    /// Revision of the newest backup.
    newest: Option<u64>,
}

impl Backups {
    /// `None` if backups are disabled.
    pub(crate) fn of(inner: &Arc<Inner>) -> Option<Self> {
        let config = inner.config.backups.filter(|config| config.keep > 0)?;
        let dir = backup_dir(&inner.config.dir);
        let newest = list(&dir).ok().and_then(|paths| revision_of(paths.last()?));
        Some(Self {
            inner: Arc::downgrade(inner),
            dir,
            config,
            newest,
        })
    }

    /// Runs until the store is dropped.
    pub(crate) async fn run(mut self) {
        sleep(self.first_wait()).await;
        while let Some(inner) = self.inner.upgrade() {
            let wait = match self.take(&inner).await {
                Ok(()) => self.config.interval,
                Err(error) => {
                    tracing::warn!(%error, "cannot take a backup");
                    self.config.interval.min(RETRY_AFTER)
                }
            };
            drop(inner);
            sleep(wait).await;
        }
    }

    /// The interval continues across restarts: no backup is skipped or taken early.
    fn first_wait(&self) -> Duration {
        let newest = list(&self.dir).ok().and_then(|mut paths| paths.pop());
        let modified = newest.and_then(|path| fs::metadata(path).ok()?.modified().ok());
        let age = modified.and_then(|modified| SystemTime::now().duration_since(modified).ok());
        age.map_or(self.config.interval, |age| {
            self.config.interval.saturating_sub(age)
        })
    }

    async fn take(&mut self, inner: &Inner) -> io::Result<()> {
        let (head, state) = inner.contents();
        let revision = state.revision();
        if self.newest == Some(revision) {
            return Ok(());
        }
        let dir = self.dir.clone();
        let keep = self.config.keep;
        let seal = inner.snapshots.seal().clone();
        let limits = inner.snapshots.limits().clone();
        let write = move || {
            fs::create_dir_all(&dir)?;
            let path = dir.join(file_name(next_number(&dir)?, revision));
            let bytes = snapshot::write(&path, &head, &state, &seal, &limits)?;
            tracing::info!(path = %path.display(), revision, bytes, "backup taken");
            prune(&dir, keep)
        };
        aside(write).await??;
        self.newest = Some(revision);
        Ok(())
    }
}

impl Store {
    /// Writes this server's state to `backups/before-upgrade-REVISION.snapshot`, and keeps the newest three of these.
    ///
    /// # Errors
    /// If the directory cannot be written.
    pub fn back_up_before_upgrade(&self) -> BoxFuture<'_, io::Result<()>> {
        let inner = self.inner();
        let (head, state) = inner.contents();
        let dir = backup_dir(&inner.config.dir);
        let seal = inner.snapshots.seal().clone();
        let limits = inner.snapshots.limits().clone();
        let write = move || {
            fs::create_dir_all(&dir)?;
            let path = dir.join(format!("{BEFORE_UPGRADE}{}.{EXTENSION}", state.revision()));
            let bytes = snapshot::write(&path, &head, &state, &seal, &limits)?;
            tracing::info!(path = %path.display(), bytes, "backup taken");
            let revision = |path: &PathBuf| {
                path.file_stem()?
                    .to_str()?
                    .strip_prefix(BEFORE_UPGRADE)?
                    .parse::<u64>()
                    .ok()
            };
            let mut older = all(&dir)?;
            older.retain(|other| *other != path && revision(other).is_some());
            older.sort_by_cached_key(revision);
            older
                .iter()
                .rev()
                .skip(BEFORE_UPGRADE_KEPT - 1)
                .try_for_each(fs::remove_file)
        };
        Box::pin(async move { aside(write).await? })
    }
}

impl Inner {
    /// The current local state and the log position that it covers.
    pub(crate) fn contents(&self) -> (Head, skep_state::State) {
        use openraft::async_runtime::watch::WatchReceiver;
        // The head is read first: it may cover less than the state, never more.
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let head = Head {
            meta: crate::raft::SnapshotMeta {
                last_log_id: metrics.last_applied,
                last_membership: metrics.committed_membership_config.as_ref().clone(),
            },
            cluster_id: self
                .identity
                .origin()
                .map_or_else(String::new, |origin| origin.cluster_id.clone()),
            numbers: self.shared.numbers(),
        };
        (head, self.shared.state())
    }
}

/// The time in the name is for people. Backups are ordered by number, as the clock may have been wrong.
fn file_name(number: u64, revision: u64) -> String {
    let at = jiff::Timestamp::now().strftime("%Y%m%dT%H%M%SZ");
    format!("{at}-{number}-{revision}.{EXTENSION}")
}

/// Backups are numbered in the order in which they are written.
fn next_number(dir: &Path) -> io::Result<u64> {
    let newest = list(dir)?.last().and_then(|path| Name::of(path));
    Ok(newest.map_or(0, |name| name.number) + 1)
}

fn revision_of(path: &Path) -> Option<u64> {
    Name::of(path).map(|name| name.revision)
}

/// The parts of a backup's file name, in the order of age.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Name {
    /// 0 for backups of versions that did not number them.
    number: u64,
    revision: u64,
}

impl Name {
    /// `None` for other files.
    fn of(path: &Path) -> Option<Self> {
        let parts: Vec<&str> = path.file_stem()?.to_str()?.split('-').collect();
        let (at, number, revision) = match parts[..] {
            [at, revision] => (at, "0", revision),
            [at, number, revision] => (at, number, revision),
            _ => return None,
        };
        (at.len() == "20260101T000000Z".len() && at.ends_with('Z')).then_some(())?;
        Some(Self {
            number: number.parse().ok()?,
            revision: revision.parse().ok()?,
        })
    }
}

fn prune(dir: &Path, keep: usize) -> io::Result<()> {
    let paths = list(dir)?;
    for path in &paths[..paths.len().saturating_sub(keep)] {
        fs::remove_file(path)?;
    }
    Ok(())
}

/// The backups taken by this store, oldest first.
fn list(dir: &Path) -> io::Result<Vec<PathBuf>> {
    let mut paths = all(dir)?;
    paths.retain(|path| Name::of(path).is_some());
    paths.sort_by_cached_key(|path| Name::of(path));
    Ok(paths)
}

/// Every snapshot file in the directory, including those copied there.
pub(crate) fn all(dir: &Path) -> io::Result<Vec<PathBuf>> {
    let paths = fs::read_dir(dir)?.map(|entry| entry.map(|entry| entry.path()));
    let is_snapshot = |path: &PathBuf| path.extension().is_some_and(|extension| extension == EXTENSION);
    paths
        .filter(|path| path.as_ref().map_or(true, is_snapshot))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn age_is_the_order_of_writing_and_files_of_others_do_not_count() {
        let directory = tempfile::tempdir().unwrap();
        let names = [
            "20260301T000000Z-3-40.snapshot",
            "20360101T000000Z-50.snapshot",
            "20360102T000000Z-1-60.snapshot",
            "20260101T000000Z-45.snapshot",
            "20260201T000000Z-2-30.snapshot",
            "before-the-upgrade-2.snapshot",
            "2026-12-17.snapshot",
        ];
        for name in names {
            fs::write(directory.path().join(name), "").unwrap();
        }
        let sorted: Vec<_> = list(directory.path())
            .unwrap()
            .iter()
            .filter_map(|path| revision_of(path))
            .collect();
        assert_eq!(sorted, [45, 50, 60, 30, 40]);
        assert_eq!(next_number(directory.path()).unwrap(), 4);
        assert_eq!(all(directory.path()).unwrap().len(), names.len());
    }
}
