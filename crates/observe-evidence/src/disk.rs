//! [`DiskWatch`]: evidence that a file system answers, takes writes, and has space and inodes.
//!
//! A check creates no name in the directory, and most checks write nothing: flash memory wears out.

use std::{
    collections::BTreeSet,
    fs::{self, File},
    io::{self, Write},
    os::unix::fs::OpenOptionsExt,
    path::{Path, PathBuf},
    time::Duration,
};

use nix::{
    errno::Errno,
    fcntl::OFlag,
    sys::statvfs::{FsFlags, statvfs},
};
use tokio::{
    task::{JoinHandle, spawn_blocking},
    time::{Instant, MissedTickBehavior, interval, timeout},
};

use crate::{Ledger, Part, Witness};

/// The interval at which [`DiskWatch::round`] is to be called.
pub const ROUND_EVERY: Duration = Duration::from_secs(10);

/// A check that has not ended so long after the beginning of a round has missed it.
const ROUND_TIMEOUT: Duration = Duration::from_secs(8);
const MISSES_TO_FAULT: u32 = 3;

/// The longest silence of the rounds themselves.
const SILENCE_MAX: Duration = Duration::from_secs(120);

/// How often a check of a healthy disk writes a block, which costs a commit of its journal.
const WRITE_EVERY: Duration = Duration::from_mins(15);
const BLOCK: [u8; 4096] = [0; _];

/// A disk with less left is full. A small one may go down to a twentieth of its bytes, and a hundredth of its inodes.
const BYTES_MIN: u64 = 32 << 20;
const INODES_MIN: u64 = 1000;

/// The access that a directory has to allow.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Need {
    /// It only has to answer.
    Read,
    /// As [`Need::Write`], once it has been seen writable: it may be meant to be read-only.
    WriteUnlessAlwaysReadOnly,
    /// It has to take writes.
    Write,
}

/// Speaks for one file system. At most one of its checks runs at a time, so a disk that hangs holds one thread.
pub struct DiskWatch {
    ledger: Ledger,
    /// With its name; `None` while no directory is needed.
    witness: Option<(PathBuf, Witness)>,
    check: Option<JoinHandle<Checked>>,
    misses: u32,
    seen_writable: BTreeSet<PathBuf>,
    /// The last check that wrote a block; `None` after a trouble.
    written: Option<Instant>,
}

/// The result of a check.
#[derive(Debug, Default)]
struct Checked {
    writable: Vec<PathBuf>,
    /// The first directory with a trouble, and the words that complete its name.
    trouble: Option<(PathBuf, String)>,
}

/// The figures of statvfs(3). Totals are 0 if the file system has no limit.
#[derive(Clone, Copy, Debug)]
struct Space {
    bytes: u64,
    bytes_free: u64,
    inodes: u64,
    inodes_free: u64,
}

impl DiskWatch {
    /// The disk enters the ledger with the first round.
    pub fn new(ledger: Ledger) -> Self {
        Self {
            ledger,
            witness: None,
            check: None,
            misses: 0,
            seen_writable: BTreeSet::new(),
            written: None,
        }
    }

    /// Watches one directory that has to take writes, for ever.
    pub async fn run(mut self, directory: PathBuf) {
        let directories = [(directory, Need::Write)];
        let mut ticks = interval(ROUND_EVERY);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            ticks.tick().await;
            self.round(&directories).await;
        }
    }

    /// Checks these directories of the file system, and returns within [`ROUND_EVERY`]. The first names the part; without any,
    /// the part leaves the ledger.
    pub async fn round(&mut self, directories: &[(PathBuf, Need)]) {
        let Some((name, _)) = directories.first() else {
            self.witness = None;
            return;
        };
        if self.witness.as_ref().is_none_or(|(known, _)| known != name) {
            let witness = self
                .ledger
                .witness(Part::Disk, name.to_string_lossy(), SILENCE_MAX);
            self.witness = Some((name.clone(), witness));
        }
        let mut check = self
            .check
            .take()
            .unwrap_or_else(|| self.start(directories.to_vec()));
        match timeout(ROUND_TIMEOUT, &mut check).await {
            Ok(Ok(checked)) => self.record(checked),
            // The runtime shuts down.
            Ok(Err(_)) => {}
            Err(_) => {
                self.check = Some(check);
                self.miss();
            }
        }
    }

    /// True while a check hangs. Dropping the watch then, and making another, would take another thread.
    pub fn is_busy(&self) -> bool {
        self.check.as_ref().is_some_and(|check| !check.is_finished())
    }

    fn start(&mut self, mut directories: Vec<(PathBuf, Need)>) -> JoinHandle<Checked> {
        for (directory, need) in &mut directories {
            if *need == Need::WriteUnlessAlwaysReadOnly && self.seen_writable.contains(directory) {
                *need = Need::Write;
            }
        }
        let writes = self.written.is_none_or(|at| at.elapsed() >= WRITE_EVERY);
        if writes {
            self.written = Some(Instant::now());
        }
        spawn_blocking(move || check_all(directories, writes))
    }

    fn record(&mut self, checked: Checked) {
        self.misses = 0;
        self.seen_writable.extend(checked.writable);
        let Some((name, witness)) = &self.witness else {
            return;
        };
        let Some((directory, words)) = checked.trouble else {
            return witness.works();
        };
        self.written = None;
        if directory == *name {
            witness.fails(format_args!("it {words}"));
        } else {
            witness.fails(format_args!("{} {words}", directory.display()));
        }
    }

    fn miss(&mut self) {
        self.misses = self.misses.saturating_add(1);
        if let Some((_, witness)) = self.witness.as_ref().filter(|_| self.misses >= MISSES_TO_FAULT) {
            witness.fails("it does not answer");
        }
    }
}

impl Space {
    fn shortage(self) -> Option<&'static str> {
        if self.bytes_free < BYTES_MIN.min(self.bytes / 20) {
            Some("is full")
        } else if self.inodes_free < INODES_MIN.min(self.inodes / 100) {
            Some("has run out of inodes")
        } else {
            None
        }
    }
}

/// Blocks.
fn check_all(directories: Vec<(PathBuf, Need)>, writes: bool) -> Checked {
    let mut checked = Checked::default();
    for (directory, need) in directories {
        let mut is_writable = false;
        let trouble =
            check(&directory, need, writes, &mut is_writable).unwrap_or_else(|error| describe(&error));
        if is_writable {
            checked.writable.push(directory.clone());
        }
        checked.trouble = checked.trouble.or(trouble.map(|words| (directory, words)));
    }
    checked
}

fn check(directory: &Path, need: Need, writes: bool, is_writable: &mut bool) -> io::Result<Option<String>> {
    let found = statvfs(directory)?;
    *is_writable = !found.flags().contains(FsFlags::ST_RDONLY);
    match need {
        Need::Write if !*is_writable => return Err(Errno::EROFS.into()),
        Need::Read => return Ok(None),
        _ if !*is_writable => return Ok(None),
        _ => {}
    }
    let space = Space {
        bytes: found.blocks().saturating_mul(found.fragment_size()),
        bytes_free: found.blocks_available().saturating_mul(found.fragment_size()),
        inodes: found.files(),
        inodes_free: found.files_available(),
    };
    if let Some(words) = space.shortage() {
        return Ok(Some(words.to_owned()));
    }
    flush(directory)?;
    if writes {
        write_block(directory)?;
    }
    Ok(None)
}

/// Passes the path of a write without changing anything.
fn flush(directory: &Path) -> io::Result<()> {
    // The kernel waits for a frozen file system before it looks for the name, which does not exist.
    drop(fs::remove_dir(directory.join(".skep-disk-check")));
    // Reaches the device, and fails on a file system that has shut down after an error without turning read-only.
    let flags = OFlag::O_DIRECTORY.bits();
    File::options()
        .read(true)
        .custom_flags(flags)
        .open(directory)?
        .sync_all()
}

/// Writes to a file without a name.
fn write_block(directory: &Path) -> io::Result<()> {
    let flags = OFlag::O_TMPFILE.bits();
    let mut file = File::options()
        .write(true)
        .mode(0o600)
        .custom_flags(flags)
        .open(directory)?;
    file.write_all(&BLOCK)?;
    file.sync_data()
}

/// `None` for an error that says nothing about the disk: the check is not supported or not allowed there, or the daemon lacks
/// memory or file descriptors.
fn describe(error: &io::Error) -> Option<String> {
    use Errno::{EACCES, EINVAL, EISDIR, EMFILE, ENFILE, ENOENT, ENOMEM, ENOSYS, ENOTDIR, EOPNOTSUPP, EPERM};
    match Errno::from_raw(error.raw_os_error().unwrap_or_default()) {
        EOPNOTSUPP | ENOSYS | EINVAL | EISDIR | ENOTDIR | ENOENT => None,
        EACCES | EPERM | EMFILE | ENFILE | ENOMEM => None,
        Errno::EROFS => Some("is read-only".to_owned()),
        Errno::ENOSPC | Errno::EDQUOT => Some("is full".to_owned()),
        _ => Some(format!("fails: {error}")),
    }
}

#[cfg(test)]
mod tests {
    use skep_api::Time;
    use tokio::sync::oneshot;

    use super::*;

    fn faults(ledger: &Ledger) -> Vec<String> {
        let faults = ledger.evidence(Time::default()).faults;
        faults.into_iter().map(|fault| fault.why).collect()
    }

    #[test]
    fn a_disk_is_full_by_bytes_or_by_inodes_in_proportion_to_its_size() {
        const MIB: u64 = 1 << 20;
        for (bytes, bytes_free, inodes, inodes_free, expected) in [
            (64_000 * MIB, 33 * MIB, 4_000_000, 1000, None),
            (64_000 * MIB, 31 * MIB, 4_000_000, 1000, Some("is full")),
            (
                64_000 * MIB,
                900 * MIB,
                4_000_000,
                999,
                Some("has run out of inodes"),
            ),
            (20 * MIB, 2 * MIB, 5000, 50, None),
            (20 * MIB, 0, 5000, 0, Some("is full")),
            (0, 0, 0, 0, None),
        ] {
            let space = Space {
                bytes,
                bytes_free,
                inodes,
                inodes_free,
            };
            assert_eq!(space.shortage(), expected, "{space:?}");
        }
    }

    #[tokio::test]
    async fn a_check_leaves_the_directory_as_it_was() {
        let directory = tempfile::tempdir().unwrap();
        let modified = || directory.path().metadata().unwrap().modified().unwrap();
        let before = modified();
        let ledger = Ledger::default();
        let mut watch = DiskWatch::new(ledger.clone());
        watch.round(&[(directory.path().to_owned(), Need::Write)]).await;
        assert_eq!(ledger.evidence(Time::default()).working, 1);
        assert_eq!(modified(), before);
    }

    #[tokio::test(start_paused = true)]
    async fn a_check_that_hangs_is_a_fault_after_three_rounds_and_is_not_repeated() {
        let ledger = Ledger::default();
        let mut watch = DiskWatch::new(ledger.clone());
        let (end, ended) = oneshot::channel();
        watch.check = Some(tokio::spawn(async { ended.await.unwrap() }));
        let directories = [(PathBuf::from("/"), Need::Read)];
        for expected in [&[][..], &[], &["it does not answer"], &["it does not answer"]] {
            watch.round(&directories).await;
            assert_eq!(faults(&ledger), expected);
        }
        watch.round(&[]).await;
        assert!(faults(&ledger).is_empty() && watch.is_busy());
        end.send(Checked::default()).unwrap();
        watch.round(&directories).await;
        assert!(faults(&ledger).is_empty() && !watch.is_busy());
    }
}
