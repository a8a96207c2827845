//! Exports the state as a snapshot file, inspects such files, and restores or recovers a cluster.

use std::{
    collections::BTreeMap,
    fs,
    io::Write,
    path::{Path, PathBuf},
    sync::Arc,
};

use futures::future::BoxFuture;
use openraft::EntryPayload;
use skep_api::Kind;
use skep_state::State;

use crate::{
    Member, OpenError, ReadError, Store, StoreConfig, Vault,
    directory::{Directory, Identity, Origin, io_at},
    log::{Log, open_log, unreadable},
    raft::{ApplyError, LogEntry, LogId, Members, Membership, SnapshotMeta, log_id},
    reseal::reseal,
    snapshot::{self, Head},
    vault::Seal,
};

/// Summary of a snapshot file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Summary {
    /// The revision of the state.
    pub revision: u64,
    /// Number of objects by kind; kinds without objects are omitted.
    pub objects: BTreeMap<Kind, usize>,
    /// Id of the cluster; empty if unknown.
    pub cluster_id: String,
    /// The servers of that cluster at the time.
    pub members: Vec<Member>,
    /// Term and index of the last log entry in the snapshot.
    pub log_end: Option<(u64, u64)>,
    /// The file's size.
    pub bytes: u64,
}

/// The identity that a restored cluster gets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Successor {
    /// The cluster that the snapshot was taken in, in a new lineage: its former servers are refused, as after [`recover`].
    /// Nodes recognize the cluster and keep their pods.
    SameCluster,
    /// A new cluster id, so that both clusters can run side by side.
    NewCluster,
}

/// Why the state could not be exported.
#[derive(Debug, thiserror::Error)]
pub enum ExportError {
    /// The linearizable read failed.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// The output failed.
    #[error("the snapshot could not be written")]
    Write(#[source] std::io::Error),
}

impl Store {
    /// Writes the whole state, including every write acknowledged before this call, as one checksummed file for [`restore`]
    /// and [`inspect`]. The file is not encrypted unless `out` is a [`crate::SealedWriter`]. Writes on a blocking thread;
    /// returns the size in bytes.
    ///
    /// # Errors
    /// If no leader answers, or `out` fails.
    pub fn export(&self, out: impl Write + Send + 'static) -> BoxFuture<'_, Result<u64, ExportError>> {
        Box::pin(async move {
            self.read().await?;
            let (head, state) = self.inner().contents();
            crate::blocking::blocking(move || snapshot::encode(out, &head, &state, &Seal::default()))
                .await
                .flatten()
                .map_err(ExportError::Write)
        })
    }
}

/// The label of the key that a snapshot file is encrypted with; `None` if it is not encrypted. Blocks.
///
/// # Errors
/// If the file cannot be read, or is not a snapshot.
pub fn label_of(file: &Path) -> Result<Option<String>, OpenError> {
    let opened = snapshot::open(file, &Seal::default());
    opened
        .map(snapshot::ClearFile::into_label)
        .map_err(|error| of_copy(snapshot::read_failed(file, error)))
}

/// Converts an error about a file given by the user: unlike a damaged snapshot of the store, it has no predecessor to fall
/// back to.
fn of_copy(error: OpenError) -> OpenError {
    match error {
        OpenError::Snapshot { path, why } => OpenError::Copy { path, why },
        other => other,
    }
}

/// Reads and verifies a snapshot file and returns its summary. `vault` decrypts it. Blocks.
///
/// # Errors
/// If the file cannot be read or decrypted, or is damaged.
pub fn inspect(file: &Path, vault: Option<Arc<dyn Vault>>) -> Result<Summary, OpenError> {
    load(file, vault).map(|(summary, _)| summary)
}

/// As [`inspect`], with the state itself. Blocks.
///
/// # Errors
/// If the file cannot be read or decrypted, or is damaged.
pub fn load(file: &Path, vault: Option<Arc<dyn Vault>>) -> Result<(Summary, State), OpenError> {
    let (head, state) = snapshot::load(file, &Seal::new(vault).or_clear()).map_err(of_copy)?;
    Ok((summary(file, &head, &state)?, state))
}

/// Creates a single-server cluster from a snapshot file, in an empty directory, with all objects and their revisions. Other
/// servers then join as usual. `opens` decrypts the file. Of the configuration, only the directory, the server and the vault
/// for the directory are used. Blocks.
///
/// # Errors
/// If the file cannot be decrypted or is damaged, or the directory is not empty.
pub fn restore(
    file: &Path,
    opens: Option<Arc<dyn Vault>>,
    config: &StoreConfig,
    successor: Successor,
) -> Result<Summary, OpenError> {
    let (head, state) = snapshot::load(file, &Seal::new(opens).or_clear()).map_err(of_copy)?;
    let file_summary = summary(file, &head, &state)?;
    let origin = match successor {
        Successor::SameCluster => Origin::later(&head.cluster_id),
        Successor::NewCluster => None,
    };
    create(config, origin.unwrap_or_else(Origin::new_cluster), &head, &state)?;
    Ok(file_summary)
}

/// Creates a new single-server cluster with this state, in an empty directory. Blocks.
///
/// # Errors
/// If the directory is not empty, or cannot be written.
pub fn seed(config: &StoreConfig, state: &State) -> Result<(), OpenError> {
    create(config, Origin::new_cluster(), &Head::default(), state)
}

fn create(config: &StoreConfig, origin: Origin, head: &Head, state: &State) -> Result<(), OpenError> {
    let seal = Seal::new(config.vault.clone());
    let end = head.meta.last_log_id.unwrap_or_else(|| log_id(1, 1));
    let identity = Identity::of(origin, config.member.id).sealed(seal.label());
    let mut directory = Directory::create(&config.dir, identity.clone())?;
    let log = open_log(&directory, &seal)?;
    begin_with(&directory, &seal, &log, (head, state, end), &config.member)?;
    log.close();
    directory.set_identity(identity)
}

impl crate::Store {
    /// The state after all entries of this server's log, committed or not. A restarted server applies none of them until it
    /// has a quorum; this is for what it needs to reach one. Blocks.
    ///
    /// # Errors
    /// If the newest snapshot or the log cannot be read.
    pub fn tentative_state(&self) -> std::io::Result<State> {
        let snapshots = &self.inner().snapshots;
        let newest = newest(
            &crate::directory::snapshot_dir(&self.inner().config.dir),
            snapshots.seal(),
        );
        let (mut head, mut state) = newest.map_err(std::io::Error::other)?.unwrap_or_default();
        let from = head.meta.last_log_id.map_or(0, |id| id.index + 1);
        for entry in self.inner().log.read(from, u64::MAX)? {
            replay(entry, &mut head, &mut state).map_err(std::io::Error::other)?;
        }
        Ok(state)
    }
}

/// Turns a server whose cluster has lost its quorum into a single-server cluster. Everything in this server's log is kept;
/// **writes that the others acknowledged and this server never received are lost**. The other servers are refused until
/// their directories are emptied and they join again. This server must not be running. Of the configuration, only the directory,
/// the server and the vault are used. Blocks.
///
/// # Errors
/// If the directory belongs to another server, is in use, cannot be decrypted or is damaged.
pub fn recover(config: &StoreConfig) -> Result<Summary, OpenError> {
    let dir = &config.dir;
    let member = &config.member;
    let seal = Seal::new(config.vault.clone());
    let mut directory = Directory::open_used(dir, member.id)?;
    crate::reseal::finish_exchange(&directory)?;
    // The log may be what was lost.
    fs::create_dir_all(directory.log_dir()).map_err(io_at(&directory.log_dir()))?;
    reseal(&mut directory, &seal)?;
    let (mut head, mut state) = newest(&directory.snapshot_dir(), &seal)?.unwrap_or_default();
    let log = open_log(&directory, &seal)?;
    let unreadable = |error: std::io::Error| unreadable(directory.log_dir(), &error);
    let from = head.meta.last_log_id.map_or(0, |id| id.index + 1);
    let entries = log.read(from, u64::MAX).map_err(unreadable)?;
    check_gap(dir, &log, &head)?;
    for entry in entries {
        replay(entry, &mut head, &mut state).map_err(|error| match error {
            ApplyError::TooNew(why) => OpenError::Foreign {
                path: dir.to_owned(),
                why: why.to_string(),
            },
            other => unreadable(std::io::Error::new(std::io::ErrorKind::InvalidData, other)),
        })?;
    }
    let end = head.meta.last_log_id.ok_or_else(|| OpenError::Foreign {
        path: dir.to_owned(),
        why: "holds nothing that could be recovered".to_owned(),
    })?;
    let path = begin_with(&directory, &seal, &log, (&head, &state, end), member)?;
    log.forget(end).map_err(unreadable)?;
    log.close();
    let origin = directory.identity.origin().unwrap_or_else(Origin::new_cluster);
    let identity = directory.identity.clone().of_cluster(origin.new_lineage());
    directory.set_identity(identity)?;
    summary(&path, &head, &state)
}

/// Writes the initial snapshot of a single-server cluster; returns its path.
fn begin_with(
    directory: &Directory,
    seal: &Seal,
    log: &Log,
    (head, state, end): (&Head, &State, LogId),
    member: &Member,
) -> Result<PathBuf, OpenError> {
    let members = Members::from(BTreeMap::from([(member.id, member.node_info())]));
    let head = Head {
        meta: SnapshotMeta {
            last_log_id: Some(end),
            last_membership: Membership::new(Some(end), members),
        },
        cluster_id: directory
            .identity
            .origin()
            .map_or_else(String::new, |origin| origin.cluster_id),
        numbers: {
            let mut numbers = head.numbers.clone();
            numbers.note([member.id]);
            numbers
        },
    };
    let path = directory.snapshot_dir().join(snapshot::file_name(Some(end)));
    snapshot::write(&path, &head, state, seal, &snapshot::WriteLimits::new(0)).map_err(io_at(&path))?;
    let term = end.committed_leader_id().term;
    log.vote_at_least(term, member.id)
        .map_err(io_at(&directory.log_dir()))?;
    Ok(path)
}

fn replay(entry: LogEntry, head: &mut Head, state: &mut State) -> Result<(), ApplyError> {
    let id = entry.log_id;
    head.meta.last_log_id = Some(id);
    match entry.payload {
        EntryPayload::Blank => {}
        EntryPayload::Normal(command) => {
            for entry in command.take_entries()? {
                state.apply(&entry);
            }
        }
        EntryPayload::Membership(members) => {
            head.numbers.note(members.nodes().map(|(id, _)| *id));
            head.meta.last_membership = Membership::new(Some(id), members);
        }
    }
    Ok(())
}

fn check_gap(dir: &Path, log: &Log, head: &Head) -> Result<(), OpenError> {
    crate::store::open::check_contiguous(dir, log, &head.meta)
}

fn newest(dir: &Path, seal: &Seal) -> Result<Option<(Head, State)>, OpenError> {
    let paths = snapshot::list(dir).map_err(io_at(dir))?;
    paths.last().map(|path| snapshot::load(path, seal)).transpose()
}

fn summary(file: &Path, head: &Head, state: &State) -> Result<Summary, OpenError> {
    let bytes = fs::metadata(file).map_err(io_at(file))?.len();
    let count = |kind: Kind| (kind, state.count(kind));
    Ok(Summary {
        revision: state.revision(),
        objects: state
            .stored_kinds()
            .map(count)
            .filter(|(_, count)| *count > 0)
            .collect(),
        cluster_id: head.cluster_id.clone(),
        members: head.members(),
        log_end: head
            .meta
            .last_log_id
            .map(|id| (id.committed_leader_id().term, id.index)),
        bytes,
    })
}
