//! Stores documents in sled, with an explicit fsync: sled alone does not guarantee durability.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    path::Path,
};

use sha2::{Digest, Sha256};
use skep_pki::Sealer;

use super::{
    error::CheckpointError,
    parts::{self, Joiner},
};

/// sled's cache; small, as everything is read only once.
const CACHE_BYTES: u64 = 1 << 20;

/// Documents by name; `None` removes one.
pub(super) type Changes = BTreeMap<String, Option<Vec<u8>>>;

/// Documents in a sled store.
pub(super) struct Store {
    db: sled::Db,
    /// sled's file, for fsync.
    file: File,
    sealer: Sealer,
    known: BTreeMap<String, StoredDocument>,
}

/// A document on disk.
#[derive(Clone, Copy)]
struct StoredDocument {
    digest: [u8; 32],
    parts: u16,
}

/// An opened store and its content.
pub(super) struct Opened {
    pub(super) store: Store,
    pub(super) documents: BTreeMap<String, Vec<u8>>,
    /// The number of damaged values and documents.
    pub(super) damage: usize,
}

impl Store {
    /// Opens or creates the store in this directory, and reads everything.
    pub(super) fn open(directory: &Path, sealer: &Sealer) -> Result<Opened, CheckpointError> {
        let is_new = !directory.exists();
        fs::create_dir_all(directory).map_err(CheckpointError::file(directory))?;
        let db = open_sled(directory)?;
        let path = directory.join("db");
        let file = File::open(&path).map_err(CheckpointError::file(&path))?;
        if is_new {
            file.sync_all().map_err(CheckpointError::file(&path))?;
            sync_directory(directory)?;
            sync_directory(directory.parent().unwrap_or(Path::new("/")))?;
        }
        let mut joiner = Joiner::default();
        for pair in db.iter() {
            let (key, value) = pair?;
            joiner.add(sealer, &key, &value);
        }
        let joined = joiner.finish();
        let known = joined
            .documents
            .iter()
            .map(|(name, (bytes, parts))| (name.clone(), StoredDocument::of(bytes, *parts)))
            .collect();
        let documents = joined
            .documents
            .into_iter()
            .map(|(name, (bytes, _))| (name, bytes));
        Ok(Opened {
            damage: joined.damage,
            documents: documents.collect(),
            store: Self {
                db,
                file,
                sealer: sealer.clone(),
                known,
            },
        })
    }

    /// Writes changes and syncs them to disk. Each document is replaced atomically.
    pub(super) fn write(&mut self, changes: &Changes) -> Result<(), CheckpointError> {
        let mut is_clean = true;
        for (name, document) in changes {
            is_clean &= !match document {
                Some(bytes) => self.put(name, bytes)?,
                None => self.remove(name)?,
            };
        }
        if !is_clean {
            self.db.flush()?;
            let path = Path::new("db");
            self.file.sync_data().map_err(CheckpointError::file(path))?;
        }
        Ok(())
    }

    /// False if it is unchanged.
    fn put(&mut self, name: &str, bytes: &[u8]) -> Result<bool, CheckpointError> {
        let before = self.known.get(name).copied();
        if before.is_some_and(|known| known.digest == digest(bytes)) {
            return Ok(false);
        }
        let Some(values) = parts::split(&self.sealer, name, bytes) else {
            tracing::error!(name, bytes = bytes.len(), "too large for the checkpoint");
            return self.remove(name);
        };
        let mut batch = sled::Batch::default();
        let count = u16::try_from(values.len()).expect("no document is split into more parts");
        for (index, value) in (0..count).zip(values) {
            batch.insert(parts::key(name, index), value);
        }
        for index in count..before.map_or(0, |known| known.parts) {
            batch.remove(parts::key(name, index));
        }
        self.db.apply_batch(batch)?;
        self.known
            .insert(name.to_owned(), StoredDocument::of(bytes, count));
        Ok(true)
    }

    /// False if it does not exist.
    fn remove(&mut self, name: &str) -> Result<bool, CheckpointError> {
        let Some(known) = self.known.remove(name) else {
            return Ok(false);
        };
        let mut batch = sled::Batch::default();
        for index in 0..known.parts {
            batch.remove(parts::key(name, index));
        }
        self.db.apply_batch(batch)?;
        Ok(true)
    }
}

impl StoredDocument {
    fn of(bytes: &[u8], parts: u16) -> Self {
        Self {
            digest: digest(bytes),
            parts,
        }
    }
}

pub(super) fn open_sled(directory: &Path) -> sled::Result<sled::Db> {
    sled::Config::new()
        .path(directory)
        .cache_capacity(CACHE_BYTES)
        .flush_every_ms(None)
        .open()
}

/// Syncs a directory, so that its entries survive a power cut.
pub(super) fn sync_directory(directory: &Path) -> Result<(), CheckpointError> {
    let synced = File::open(directory).and_then(|directory| directory.sync_all());
    synced.map_err(CheckpointError::file(directory))
}

fn digest(bytes: &[u8]) -> [u8; 32] {
    Sha256::digest(bytes).into()
}
