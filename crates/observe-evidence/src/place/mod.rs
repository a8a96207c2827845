//! [`Places`]: which disk each path with data has led to. A path is only a name: before its disk is mounted, it names an empty
//! directory of another one.
//!
//! The records are kept apart from the data, so nothing is written into a user's directory. All calls block.

mod identity;

use std::{
    fs, io,
    os::unix::{ffi::OsStrExt, fs::MetadataExt},
    path::{Path, PathBuf},
};

use serde::{Deserialize, Serialize};
use skep_api::{Time, hash::fnv};
use skep_sys::file::{Durability, Mode, replace};

use self::identity::{Identity, judge};
pub use self::identity::{Mismatch, Moment};

/// The name of the directory with the records.
pub const DIRECTORY: &str = "places";

/// The records in one directory. A path without a record is always right.
#[derive(Clone, Debug)]
pub struct Places(PathBuf);

/// A path that does not lead to its data.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}: {mismatch}; to go on with what is there now, run on that machine: skep agent accept {}", path.display(), path.display())]
pub struct Misplaced {
    /// As it was asked for.
    pub path: PathBuf,
    /// How it differs from its record.
    pub mismatch: Mismatch,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Record {
    /// For people who read the record.
    path: String,
    /// `None` for a path that is never checked.
    identity: Option<Identity>,
    /// When a user last began with an empty directory here.
    began: Option<Time>,
    /// The inode of the records' directory. Another one shows that the whole machine has been copied file by file.
    home: u64,
}

impl Places {
    /// Those of the pods and volumes of the agent with this data directory.
    pub fn of_agent(data_dir: &Path) -> Self {
        Self(data_dir.join(DIRECTORY))
    }

    /// Those of the daemons' own data directories, beside the client's config file.
    pub fn of_machine(config_file: &Path) -> Self {
        Self(config_file.with_file_name(DIRECTORY))
    }

    /// Compares a path with its record, and changes nothing.
    ///
    /// # Errors
    /// If it does not lead to its data.
    pub fn check(&self, path: &Path, moment: Moment) -> Result<(), Misplaced> {
        match self.read(path).zip(Identity::of(path)) {
            Some((record, found)) => self.compare(path, &record, &found, moment),
            None => Ok(()),
        }
    }

    /// Checks a path that is about to be used, and records where it leads.
    ///
    /// # Errors
    /// As [`Self::check`].
    pub fn enter(&self, path: &Path, moment: Moment, now: Time) -> Result<(), Misplaced> {
        let Some(found) = Identity::of(path) else {
            return Ok(());
        };
        let known = self.read(path);
        if let Some(known) = &known {
            self.compare(path, known, &found, moment)?;
            if known.identity.is_none() {
                return Ok(());
            }
        }
        let is_same = |known: &Record| known.identity.as_ref().is_some_and(|one| one.is_same(&found));
        let began = match &known {
            Some(known) if is_same(known) && known.home == self.home() => return Ok(()),
            _ if !found.has_files => Some(now),
            known => known.as_ref().and_then(|known| known.began),
        };
        self.record(path, found, began);
        Ok(())
    }

    /// Checks a path that is in use. One that an earlier release has begun to use gets its record.
    ///
    /// # Errors
    /// As [`Self::check`].
    pub fn watch(&self, path: &Path) -> Result<(), Misplaced> {
        if self.read(path).is_some() {
            return self.check(path, Moment::InUse);
        }
        if let Some(found) = Identity::of(path).filter(|found| found.has_files) {
            self.record(path, found, None);
        }
        Ok(())
    }

    /// When the path was last begun empty, if that was seen.
    pub fn began(&self, path: &Path) -> Option<Time> {
        self.read(path)?.began
    }

    /// Takes whatever the path leads to as its data, unless it is never checked. False if it had no record.
    ///
    /// # Errors
    /// If the record cannot be removed.
    pub fn accept(&self, path: &Path) -> io::Result<bool> {
        match self.read(path) {
            Some(record) if record.identity.is_none() => Ok(true),
            Some(_) => fs::remove_file(self.file(path)).map(|()| true),
            None => Ok(false),
        }
    }

    /// Ends the checks of a path whose disks take turns.
    ///
    /// # Errors
    /// If the record cannot be written.
    pub fn ignore(&self, path: &Path) -> io::Result<()> {
        self.write(path, None, None)
    }

    fn compare(
        &self,
        path: &Path,
        record: &Record,
        found: &Identity,
        moment: Moment,
    ) -> Result<(), Misplaced> {
        let is_copy = record.home != self.home();
        let mismatch = record
            .identity
            .as_ref()
            .and_then(|known| judge(known, found, moment, is_copy));
        mismatch.map_or(Ok(()), |mismatch| {
            Err(Misplaced {
                path: path.to_owned(),
                mismatch,
            })
        })
    }

    /// A full or read-only disk must not stop the path's users.
    fn record(&self, path: &Path, found: Identity, began: Option<Time>) {
        if !found.is_volatile()
            && let Err(error) = self.write(path, Some(found), began)
        {
            tracing::warn!(path = %path.display(), %error, "cannot record which disk a path is on");
        }
    }

    fn write(&self, path: &Path, identity: Option<Identity>, began: Option<Time>) -> io::Result<()> {
        fs::create_dir_all(&self.0)?;
        let record = Record {
            path: path.to_string_lossy().into_owned(),
            identity,
            began,
            home: self.home(),
        };
        replace(
            &self.file(path),
            serde_json::to_vec(&record)?,
            Mode::Umask,
            Durability::Synced,
        )
    }

    fn read(&self, path: &Path) -> Option<Record> {
        serde_json::from_slice(&fs::read(self.file(path)).ok()?).ok()
    }

    fn file(&self, path: &Path) -> PathBuf {
        let plain = PathBuf::from_iter(path.components());
        self.0
            .join(format!("{:016x}.json", fnv(&[plain.as_os_str().as_bytes()])))
    }

    fn home(&self) -> u64 {
        fs::metadata(&self.0).map_or(0, |found| found.ino())
    }
}
