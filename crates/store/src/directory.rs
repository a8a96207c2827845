//! The store's directory: its lock and its identity.

use std::{
    fs::{self, File, TryLockError},
    io::{self, Write},
    path::{Path, PathBuf},
};

use serde::{Deserialize, Serialize};
use skep_sys::file::{Draft, Durability, Mode, sync_dir};

use crate::{OpenError, Start, StoreConfig};

const FORMAT: u32 = 1;

/// The directory, locked for this process until dropped.
#[derive(Debug)]
pub(crate) struct Directory {
    pub(crate) dir: PathBuf,
    pub(crate) identity: Identity,
    _lock: File,
}

/// The server and cluster that the directory belongs to.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Identity {
    format: u32,
    /// Empty until the cluster is known.
    pub(crate) cluster_id: String,
    pub(crate) server_id: u64,
    /// False until the cluster has been created: earlier content was never acknowledged and can be discarded.
    pub(crate) ready: bool,
    /// A cluster that was recovered without its quorum continues in a new lineage, which excludes the servers left behind.
    /// The cluster's id if empty.
    #[serde(default)]
    lineage: String,
    /// True for a server that is to join a cluster: it never creates one.
    #[serde(default)]
    pub(crate) joins: bool,
    /// Random id of the directory, which tells it from a later directory of the same server; 0 if an old version created it.
    #[serde(default)]
    pub(crate) mark: u64,
    /// Label of the key that everything in the directory is encrypted with. Files under another key, or in plaintext, are left
    /// over from an interrupted key change. `None` if the directory is not encrypted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) seal: Option<String>,
}

/// The cluster and lineage of a server or message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Origin {
    pub(crate) cluster_id: String,
    pub(crate) lineage: String,
}

impl Identity {
    /// The identity of a server in an existing cluster.
    pub(crate) fn of(origin: Origin, server_id: u64) -> Self {
        Self {
            format: FORMAT,
            cluster_id: origin.cluster_id,
            server_id,
            ready: true,
            lineage: origin.lineage,
            joins: false,
            mark: uuid::Uuid::new_v4().as_u64_pair().0,
            seal: None,
        }
    }

    /// Sets the label of the encryption key.
    pub(crate) fn sealed(self, seal: Option<String>) -> Self {
        Self { seal, ..self }
    }

    /// Makes the server a member of this cluster.
    pub(crate) fn of_cluster(self, origin: Origin) -> Self {
        Self {
            joins: self.joins,
            mark: self.mark,
            seal: self.seal,
            ..Self::of(origin, self.server_id)
        }
    }

    /// `None` if the server has not joined yet.
    pub(crate) fn origin(&self) -> Option<Origin> {
        let lineage = if self.lineage.is_empty() {
            &self.cluster_id
        } else {
            &self.lineage
        };
        (!self.cluster_id.is_empty()).then(|| Origin {
            cluster_id: self.cluster_id.clone(),
            lineage: lineage.clone(),
        })
    }
}

impl Origin {
    /// A new cluster.
    pub(crate) fn new_cluster() -> Self {
        let cluster_id = uuid::Uuid::new_v4().to_string();
        Self {
            lineage: cluster_id.clone(),
            cluster_id,
        }
    }

    /// Continues the cluster of a snapshot; `None` if the snapshot does not name it.
    pub(crate) fn later(cluster_id: &str) -> Option<Self> {
        let known = Self {
            cluster_id: cluster_id.to_owned(),
            lineage: String::new(),
        };
        (!cluster_id.is_empty()).then(|| known.new_lineage())
    }

    /// The origin of a server that has not joined yet.
    fn unknown() -> Self {
        Self {
            cluster_id: String::new(),
            lineage: String::new(),
        }
    }

    /// The same cluster in a new lineage, which excludes its former servers until they join again.
    pub(crate) fn new_lineage(self) -> Self {
        Self {
            lineage: uuid::Uuid::new_v4().to_string(),
            ..self
        }
    }
}

/// True if everything that the store wrote to its directory is encrypted with the key of this label, so that earlier keys are
/// no longer needed. Blocks.
///
/// # Errors
/// If the directory cannot be read, or does not belong to a store.
pub fn is_sealed_with(dir: &Path, label: &str) -> Result<bool, OpenError> {
    Ok(read_identity(dir)?.is_some_and(|identity| identity.seal.as_deref() == Some(label)))
}

/// True if the directory belongs to a server that is or was a member of a cluster, so that its data matters. Blocks.
///
/// # Errors
/// If the directory cannot be read, or does not belong to a store.
pub fn is_in_use(dir: &Path) -> Result<bool, OpenError> {
    Ok(read_identity(dir)?.is_some_and(|identity| identity.ready))
}

/// True if the directory holds a log or snapshots, of whatever server.
pub fn holds_data(dir: &Path) -> bool {
    has_files(&log_dir(dir)) || has_files(&snapshot_dir(dir))
}

impl Directory {
    /// Locks the directory; creates it if it does not exist.
    pub(crate) fn open(config: &StoreConfig) -> Result<Self, OpenError> {
        let lock = make_and_lock(&config.dir)?;
        let identity = match read_identity(&config.dir)? {
            Some(identity) if identity.ready => identity,
            _ => begin(config)?,
        };
        Self::new(&config.dir, identity, config.member.id, lock)
    }

    /// Locks a directory that is in use.
    pub(crate) fn open_used(dir: &Path, server_id: u64) -> Result<Self, OpenError> {
        if !identity_path(dir).exists() {
            return Err(OpenError::Foreign {
                path: dir.to_owned(),
                why: "there is no store in it: name the data directory of a server".to_owned(),
            });
        }
        let lock = make_and_lock(dir)?;
        match read_identity(dir)? {
            Some(identity) if identity.ready => Self::new(dir, identity, server_id, lock),
            _ => Err(OpenError::Foreign {
                path: identity_path(dir),
                why: "the server has never been part of a cluster: there is nothing in its directory"
                    .to_owned(),
            }),
        }
    }

    /// Locks an empty directory, creating it if it does not exist, and creates the subdirectories. [`Directory::set_identity`]
    /// completes it.
    pub(crate) fn create(dir: &Path, identity: Identity) -> Result<Self, OpenError> {
        let lock = make_and_lock(dir)?;
        if read_identity(dir)?.is_some() || has_files(&log_dir(dir)) || has_files(&snapshot_dir(dir)) {
            return Err(OpenError::Foreign {
                path: dir.to_owned(),
                why: "holds a store already: use an empty directory".to_owned(),
            });
        }
        lay_out(dir)?;
        let server_id = identity.server_id;
        Self::new(dir, identity, server_id, lock)
    }

    fn new(dir: &Path, identity: Identity, server_id: u64, lock: File) -> Result<Self, OpenError> {
        if identity.server_id != server_id {
            let why = format!(
                "the directory belongs to server {}, not to server {server_id}: use the directory of this server",
                identity.server_id
            );
            return Err(OpenError::Foreign {
                path: identity_path(dir),
                why,
            });
        }
        Ok(Self {
            dir: dir.to_owned(),
            identity,
            _lock: lock,
        })
    }

    /// Stores the directory's identity.
    pub(crate) fn set_identity(&mut self, identity: Identity) -> Result<(), OpenError> {
        write_identity(&self.dir, &identity)?;
        self.identity = identity;
        Ok(())
    }

    /// Records that the cluster exists: from now on the directory's data matters.
    pub(crate) fn set_ready(&mut self) -> Result<(), OpenError> {
        self.identity.ready = true;
        write_identity(&self.dir, &self.identity)
    }

    /// The log of a server that was in use has files, however much was purged from it.
    pub(crate) fn check_log(&self) -> Result<(), OpenError> {
        let files = fs::read_dir(self.log_dir()).into_iter().flatten().flatten();
        let has_log = files
            .map(|file| file.path())
            .any(|path| path.extension().is_some_and(|end| end == "wal"));
        if self.identity.ready && !has_log {
            return Err(OpenError::Emptied { path: self.log_dir() });
        }
        Ok(())
    }

    pub(crate) fn log_dir(&self) -> PathBuf {
        log_dir(&self.dir)
    }

    pub(crate) fn snapshot_dir(&self) -> PathBuf {
        snapshot_dir(&self.dir)
    }

    pub(crate) fn backup_dir(&self) -> PathBuf {
        backup_dir(&self.dir)
    }
}

/// Writes a file atomically: a crash leaves either the old or the new content.
pub(crate) fn write_file(path: &Path, write: impl FnOnce(&mut File) -> io::Result<()>) -> io::Result<()> {
    let mut draft = Draft::at(path.with_extension("tmp"), Mode::Umask)?;
    write(draft.file())?;
    draft.commit(path, Durability::Synced)
}

/// Adds the path to an I/O error.
pub(crate) fn io_at(path: &Path) -> impl FnOnce(io::Error) -> OpenError + use<> {
    let path = path.to_owned();
    move |source| OpenError::Io { path, source }
}

fn make_and_lock(dir: &Path) -> Result<File, OpenError> {
    fs::create_dir_all(dir).map_err(io_at(dir))?;
    let path = dir.join("LOCK");
    let file = File::options()
        .create(true)
        .truncate(false)
        .write(true)
        .open(&path)
        .map_err(io_at(&path))?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => Err(OpenError::Locked { dir: dir.to_owned() }),
        Err(TryLockError::Error(source)) => Err(OpenError::Io { path, source }),
    }
}

/// Initializes a directory without data that matters.
fn begin(config: &StoreConfig) -> Result<Identity, OpenError> {
    let dir = &config.dir;
    if read_identity(dir)?.is_none() && holds_data(dir) {
        let why =
            "is missing, yet the directory holds data: restore it from a backup, or use an empty directory";
        return Err(OpenError::Foreign {
            path: identity_path(dir),
            why: why.to_owned(),
        });
    }
    let origin = match config.start {
        Start::Init => Origin::new_cluster(),
        Start::Join => Origin::unknown(),
    };
    let identity = Identity {
        ready: false,
        joins: config.start == Start::Join,
        seal: config.vault.as_ref().map(|vault| vault.label()),
        ..Identity::of(origin, config.member.id)
    };
    write_identity(dir, &identity)?;
    lay_out(dir)?;
    Ok(identity)
}

/// Creates the empty subdirectories.
fn lay_out(dir: &Path) -> Result<(), OpenError> {
    for directory in [log_dir(dir), snapshot_dir(dir)] {
        if directory.exists() {
            fs::remove_dir_all(&directory).map_err(io_at(&directory))?;
        }
        fs::create_dir(&directory).map_err(io_at(&directory))?;
    }
    sync_dir(dir).map_err(io_at(dir))
}

fn read_identity(dir: &Path) -> Result<Option<Identity>, OpenError> {
    let path = identity_path(dir);
    let text = match fs::read(&path) {
        Ok(text) => text,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(source) => return Err(OpenError::Io { path, source }),
    };
    let foreign = |why: String| OpenError::Foreign {
        path: path.clone(),
        why,
    };
    let identity: Identity = serde_json::from_slice(&text)
        .map_err(|error| foreign(format!("is damaged ({error}): restore it from a backup")))?;
    if identity.format != FORMAT {
        let why = format!(
            "is of format {}, this version knows format {FORMAT} alone",
            identity.format
        );
        return Err(foreign(why));
    }
    Ok(Some(identity))
}

fn write_identity(dir: &Path, identity: &Identity) -> Result<(), OpenError> {
    let path = identity_path(dir);
    let text = serde_json::to_vec_pretty(identity).expect("an identity is plain data");
    write_file(&path, |file| file.write_all(&text)).map_err(io_at(&path))
}

fn has_files(dir: &Path) -> bool {
    fs::read_dir(dir).is_ok_and(|mut entries| entries.next().is_some())
}

fn identity_path(dir: &Path) -> PathBuf {
    dir.join("identity.json")
}

fn log_dir(dir: &Path) -> PathBuf {
    dir.join("log")
}

pub(crate) fn snapshot_dir(dir: &Path) -> PathBuf {
    dir.join("snapshots")
}

pub(crate) fn backup_dir(dir: &Path) -> PathBuf {
    dir.join("backups")
}
