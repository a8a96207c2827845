//! Streams volumes and paths as tar archives. Those in use are copied first, all in one pause, so that they are of one moment, and
//! their pods wait for the disk, not for the network.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

use nix::sys::statvfs::statvfs;
use skep_agent_node::config::Signal;
use skep_agent_runtime::blocking::blocking;
use tokio::sync::{OwnedRwLockReadGuard, OwnedRwLockWriteGuard, mpsc};

use super::{
    DIRECTORY, Result, Source, Storage, StorageError,
    archive::{self, Compression, Piece, Selection},
    changes::{Listing, Unchanged},
    directory::{self, Scratch},
    error::At,
    in_place::SINGLE_FILE,
    mounts::Opened,
    pause, program, read_only, space, stall,
};

/// A copy leaves this much of a disk in any case: a server on it needs its reserve.
const SPARE_BYTES: u64 = 48 << 20;

/// The form of a source's file; see the module `changes`.
#[derive(Debug)]
pub enum Form {
    /// One archive of all files.
    Whole(Compression),
    /// The changes since the base with this listing.
    Changes(Listing),
}

/// A source before the pause.
struct Member {
    data: PathBuf,
    form: Form,
    /// The directory for its copy; `None` if it is read in place.
    copy: Option<PathBuf>,
}

/// A source after the pause.
enum Staged {
    /// Nothing writes to it.
    Directory(PathBuf, Form),
    /// With the archive of the changed files.
    Packed(Unchanged, PathBuf),
}

/// Sends [`Piece::Copied`], and then each source's file with a [`Piece::End`].
pub async fn back_up(
    storage: &Storage,
    sources: Vec<(Source, Form)>,
    out: &mpsc::Sender<Piece>,
) -> Result<()> {
    let mut start_locks = Vec::new();
    let mut backup_locks = Vec::new();
    // In the order in which a starting container takes them.
    let ids: BTreeSet<String> = sources.iter().map(|member| member.0.id()).collect();
    for id in ids {
        start_locks.push(storage.lock(&id).await);
        backup_locks.push(lock_backup(storage, &id).await);
    }
    let mut scratches = Vec::new();
    let sent = copy_and_send(storage, sources, start_locks, &mut scratches, out).await;
    blocking(move || drop(scratches)).await;
    drop(backup_locks);
    sent
}

/// Sends a base, [`Piece::End`], and its listing.
pub async fn read_base(storage: &Storage, source: &Source, out: &mpsc::Sender<Piece>) -> Result<()> {
    let id = source.id();
    let alone = storage.lock(&id).await;
    let _backup = lock_backup(storage, &id).await;
    let data = source.open(storage).await?;
    if data.path.is_file() {
        // A single file always counts as changed: its base is an archive without entries.
        send(out, Piece::Data(vec![0; 10240])).await?;
        return send(out, Piece::End).await;
    }
    let [listed, flushed, confirmed] = [(); 3].map(|()| data.path.clone());
    let list = blocking(move || Listing::of(&listed));
    let writers = if is_immutable(&data.path).await {
        Vec::new()
    } else {
        source.writers(storage).await?
    };
    let before = pause::during(storage, writers, out.closed(), list).await?;
    let mut handovers = storage.handovers.subscribe();
    let reading = storage.lock_shared(&base_lock(&id)).await;
    drop(alone);
    let read = async {
        blocking(move || Listing::flush(&flushed)).await?;
        archive::pack(&data.path, Selection::Live, out).await?;
        blocking(move || before.confirm(&confirmed)).await
    };
    let handed_over = async { while handovers.changed().await.is_ok() && *handovers.borrow() != id {} };
    let listing = tokio::select! {
        listing = read => listing?.to_bytes(),
        () = handed_over => return Err(StorageError::NotNow("the volume has gone to its other node meanwhile".to_owned())),
    };
    drop((data, reading));
    send(out, Piece::End).await?;
    archive::send(&listing[..], Path::new(&id), out).await
}

pub(super) fn backup_lock(id: &str) -> String {
    format!("{id}/backup")
}

/// Breaks off the reading of a base, which may take hours while pods wait for the volume on another node. True once none is read.
pub(super) fn end_base(storage: &Storage, id: &str) -> bool {
    storage.handovers.send_replace(id.to_owned());
    storage.lock_of(&base_lock(id)).try_write().is_ok()
}

fn base_lock(id: &str) -> String {
    format!("{id}/base")
}

/// Shared: a repository that hangs must not keep the volume out of another one.
async fn lock_backup(storage: &Storage, id: &str) -> OwnedRwLockReadGuard<()> {
    storage.lock_shared(&backup_lock(id)).await
}

async fn copy_and_send(
    storage: &Storage,
    sources: Vec<(Source, Form)>,
    mut start_locks: Vec<OwnedRwLockWriteGuard<()>>,
    scratches: &mut Vec<Scratch>,
    out: &mpsc::Sender<Piece>,
) -> Result<()> {
    let ids = BTreeSet::from_iter(sources.iter().map(|(source, _)| source.id()));
    let mut writers = Vec::new();
    let mut opened = Vec::new();
    let mut immutable = Vec::new();
    for (source, form) in sources {
        let data = source.open(storage).await?;
        let can_change = !is_immutable(&data.path).await;
        if can_change {
            writers.extend(source.writers(storage).await?);
        } else {
            immutable.push(data.path.clone());
        }
        opened.push((source, form, data, can_change));
    }
    writers.sort_by(|one, other| one.id.cmp(&other.id));
    writers.dedup_by(|one, other| one.id == other.id);
    let is_in_use = !writers.is_empty();
    // With whether the source is copied.
    let mut mounts: Vec<(Opened, bool)> = Vec::new();
    let mut members = Vec::new();
    for (source, form, data, can_change) in opened {
        let mut copy = None;
        if is_in_use && can_change || data.path.is_file() {
            let scratch = scratch_for(storage, &source)?;
            copy = Some(scratch.path.clone());
            scratches.push(scratch);
        }
        let member = Member {
            data: data.path.clone(),
            form,
            copy,
        };
        mounts.push((data, member.copy.is_some()));
        members.push(member);
    }
    check_whole_copies(storage, &members).await?;
    let stage_all = async {
        let mut staged = Vec::new();
        for member in members {
            staged.push(member.stage(storage).await?);
        }
        Ok(staged)
    };
    let staged = pause::during(storage, writers, out.closed(), stage_all).await?;
    if is_in_use {
        mounts.retain(|(_, is_copied)| !is_copied);
        start_locks.clear();
        return send_all(staged, &immutable, out).await;
    }
    // The sources are read in place, under their locks. If the relay ends, so does tar, before they are unmounted.
    let (inner, pieces) = mpsc::channel(1);
    let sent = async move { send_all(staged, &immutable, &inner).await };
    let (relayed, sent) = tokio::join!(stall::relay(storage, &ids, pieces, out), sent);
    relayed.and(sent)
}

/// On the source's own disk, or else, as when that is read-only, in the data directory.
fn scratch_for(storage: &Storage, source: &Source) -> Result<Scratch> {
    let elsewhere = || Scratch::for_backup(&storage.data_dir.join(DIRECTORY).join(source.id()));
    Scratch::for_backup(&source.scratch_location(storage)?).or_else(|error| elsewhere().map_err(|_| error))
}

/// Files on a read-only file system need neither a pause nor a copy.
async fn is_immutable(data: &Path) -> bool {
    let data = data.to_owned();
    blocking(move || read_only::is_immutable(&data)).await
}

/// No file ends unless the `immutable` sources still are so.
async fn send_all(staged: Vec<Staged>, immutable: &[PathBuf], out: &mpsc::Sender<Piece>) -> Result<()> {
    send(out, Piece::Copied).await?;
    for one in staged {
        one.send(out).await?;
        for data in immutable {
            if !is_immutable(data).await {
                let why = "its read-only disk became writable during the backup: try again";
                return Err(StorageError::NotNow(why.to_owned()));
            }
        }
        send(out, Piece::End).await?;
    }
    Ok(())
}

/// Before the pause, as measuring takes long.
async fn check_whole_copies(storage: &Storage, members: &[Member]) -> Result<()> {
    let mut bytes_by_disk: BTreeMap<u64, u64> = BTreeMap::new();
    for member in members {
        if let (Some(copy), Form::Whole(_)) = (&member.copy, &member.form)
            && member.data.is_dir()
        {
            let data = member.data.clone();
            let bytes = bytes_by_disk.entry(disk_of(copy)?).or_default();
            *bytes += blocking(move || space::used_bytes(&data)).await?;
            check_space(storage, copy, *bytes)?;
        }
    }
    Ok(())
}

/// A copy must not put its node under disk pressure. A node that is under pressure already still gets its backups.
fn check_space(storage: &Storage, copy: &Path, bytes: u64) -> Result<()> {
    let disk = statvfs(copy).at("look at", copy)?;
    let free = disk.blocks_available() * disk.fragment_size();
    let is_watched = disk_of(copy)? == disk_of(&storage.data_dir)?;
    let eviction = &storage.config.eviction;
    let soft = eviction
        .soft
        .get(&Signal::NodefsAvailable)
        .map(|soft| &soft.amount);
    let thresholds = eviction
        .hard
        .get(&Signal::NodefsAvailable)
        .into_iter()
        .chain(soft);
    let thresholds = thresholds.map(|amount| amount.of(disk.blocks() * disk.fragment_size()));
    let kept = thresholds
        .chain([SPARE_BYTES])
        .filter(|kept| is_watched && *kept <= free)
        .max();
    if bytes + kept.unwrap_or(0) > free {
        return Err(StorageError::NoSpaceForCopy(bytes.div_ceil(1 << 20)));
    }
    Ok(())
}

fn disk_of(path: &Path) -> Result<u64> {
    Ok(fs::metadata(path).at("look at", path)?.dev())
}

async fn send(out: &mpsc::Sender<Piece>, piece: Piece) -> Result<()> {
    out.send(piece).await.map_err(|_| StorageError::BrokenOff)
}

async fn compare(listing: Listing, data: &Path) -> Result<Unchanged> {
    let data = data.to_owned();
    blocking(move || listing.unchanged(&data)).await
}

impl Member {
    async fn stage(self, storage: &Storage) -> Result<Staged> {
        let Self { data, form, copy } = self;
        let Some(copy) = copy else {
            return Ok(Staged::Directory(data, form));
        };
        match form {
            _ if data.is_file() => {
                check_space(
                    storage,
                    &copy,
                    fs::metadata(&data).at("look at", &data)?.blocks() * 512,
                )?;
                let mut cp = program::command("cp");
                cp.args(["--archive", "--reflink=auto", "--"])
                    .arg(data)
                    .arg(copy.join(SINGLE_FILE));
                blocking(move || program::run(&mut cp)).await?;
            }
            Form::Whole(_) => directory::copy(&data, &copy).await?,
            Form::Changes(listing) => {
                let unchanged = compare(listing, &data).await?;
                check_space(storage, &copy, unchanged.other_bytes)?;
                let file = copy.join("changes.tar");
                archive::pack_to(&data, Selection::Changed(&unchanged), &file).await?;
                return Ok(Staged::Packed(unchanged, file));
            }
        }
        Ok(Staged::Directory(copy, form))
    }
}

impl Staged {
    async fn send(self, out: &mpsc::Sender<Piece>) -> Result<()> {
        match self {
            Self::Directory(data, Form::Whole(compression)) => {
                archive::pack(&data, Selection::All(compression), out).await
            }
            Self::Directory(data, Form::Changes(listing)) => {
                let unchanged = compare(listing, &data).await?;
                archive::send(unchanged.head(), &data, out).await?;
                archive::pack(&data, Selection::Changed(&unchanged), out).await
            }
            Self::Packed(unchanged, file) => {
                archive::send(unchanged.head(), &file, out).await?;
                archive::send(tokio::fs::File::open(&file).await.at("open", &file)?, &file, out).await
            }
        }
    }
}
