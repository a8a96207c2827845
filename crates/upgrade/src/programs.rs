//! The directory `programs` of a daemon: `DIGEST/skep` for each program, the link `skep` to the current one, `record.json`,
//! `worked.json` and `download/`. Every change is an atomic rename of synced content.

use std::{
    fs::{self, DirBuilder, File, Permissions},
    io::{self, Read, Write},
    os::unix::fs::{DirBuilderExt, MetadataExt, PermissionsExt, symlink},
    path::{Path, PathBuf},
};

use serde::{Deserialize, Serialize};
use skep_image_registry::{Digest, Hasher};
use skep_sys::file::{Draft, Durability, Mode, rename};

use crate::record::Record;

/// The largest program, packed or not.
pub(crate) const BYTES_MAX: u64 = 1 << 30;

const RECORD: &str = "record.json";
const PROGRAM: &str = "skep";

/// A server runs its program again as other users. Only its owner can enter the directory.
const PROGRAM_MODE: u32 = 0o755;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Programs {
    /// The launcher of an earlier release writes this name.
    #[serde(rename = "folder")]
    pub directory: PathBuf,
    /// The program that the service manager starts.
    pub installed: PathBuf,
}

impl Programs {
    /// `None` before the first upgrade.
    pub(crate) fn load(&self) -> io::Result<Option<Record>> {
        let bytes = match fs::read(self.directory.join(RECORD)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            bytes => bytes?,
        };
        let directory = fs::metadata(&self.directory)?;
        if directory.uid() != nix::unistd::geteuid().as_raw() || directory.mode() & 0o022 != 0 {
            return Err(io::Error::other("another user can write to the directory"));
        }
        Ok(Some(serde_json::from_slice(&bytes)?))
    }

    /// Also removes the programs that the record no longer names.
    pub(crate) fn save(&self, record: &Record) -> io::Result<()> {
        let mut file = Draft::unique(&self.downloads()?.join(RECORD), Mode::PRIVATE)?;
        file.write_all(&serde_json::to_vec_pretty(record)?)?;
        file.commit(&self.directory.join(RECORD), Durability::Synced)?;
        if let Err(error) = self.remove_unused(record) {
            tracing::warn!(%error, directory = %self.directory.display(), "cannot remove unused programs");
        }
        Ok(())
    }

    fn remove_unused(&self, record: &Record) -> io::Result<()> {
        let link = self.downloads()?.join(PROGRAM);
        let linked = symlink(self.path(record, &record.current), &link)
            .and_then(|()| rename(&link, self.directory.join(PROGRAM), Durability::Cached));
        fs::remove_dir_all(self.downloads()?)?;
        for entry in fs::read_dir(&self.directory)? {
            let name = entry?.file_name();

            if name
                .to_str()
                .is_some_and(|name| Digest::from_hex(name).is_ok() && !record.uses(name))
            {
                fs::remove_dir_all(self.directory.join(name))?;
            }
        }
        linked
    }

    /// The directory for unfinished files; emptied whenever the record is saved.
    pub(crate) fn downloads(&self) -> io::Result<PathBuf> {
        let path = self.directory.join("download");
        DirBuilder::new().recursive(true).mode(0o700).create(&path)?;
        Ok(path)
    }

    /// Stores a program and returns its digest.
    pub(crate) fn add(&self, content: impl Read) -> io::Result<String> {
        let mut file = Draft::unique(&self.downloads()?.join(PROGRAM), Mode::Exact(PROGRAM_MODE))?;
        if io::copy(&mut content.take(BYTES_MAX + 1), &mut file)? > BYTES_MAX {
            return Err(io::Error::new(
                io::ErrorKind::InvalidData,
                "it is larger than 1 GiB",
            ));
        }
        let program = digest(file.path())?;
        let directory = self.directory.join(&program);
        fs::create_dir_all(&directory)?;
        file.commit(&directory.join(PROGRAM), Durability::Synced)?;
        Ok(program)
    }

    /// Corrects the mode of all stored programs: releases up to 1.0.0 store their successor for the owner alone.
    pub(crate) fn repair_modes(&self) -> io::Result<()> {
        for entry in fs::read_dir(&self.directory)? {
            let path = entry?.path().join(PROGRAM);
            let found = fs::symlink_metadata(&path);
            if found.is_ok_and(|file| file.is_file() && file.mode() & 0o7777 != PROGRAM_MODE) {
                fs::set_permissions(&path, Permissions::from_mode(PROGRAM_MODE))?;
            }
        }
        Ok(())
    }

    pub(crate) fn stored(&self, program: &str) -> PathBuf {
        self.directory.join(program).join(PROGRAM)
    }

    fn path(&self, record: &Record, program: &str) -> PathBuf {
        if program == record.installed {
            self.installed.clone()
        } else {
            self.stored(program)
        }
    }

    /// The path of a program, if its content is intact.
    pub(crate) fn verified(&self, record: &Record, program: &str) -> io::Result<PathBuf> {
        let path = self.path(record, program);
        if program != record.installed && digest(&path)? != program {
            return Err(io::Error::other("its file is damaged"));
        }
        Ok(path)
    }
}

/// The digest of this process's program, also if its file was replaced.
pub(crate) fn own_digest() -> io::Result<String> {
    digest(Path::new("/proc/self/exe"))
}

/// The SHA-256 of a file in hexadecimal.
pub(crate) fn digest(path: &Path) -> io::Result<String> {
    let mut file = File::open(path)?;
    let mut buffer = vec![0; 64 << 10];
    let mut hash = Hasher::default();
    while let count @ 1.. = file.read(&mut buffer)? {
        hash.update(&buffer[..count]);
    }
    Ok(hash.finish().hex())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_current(directory: &Path) -> (Programs, Record) {
        let programs = Programs {
            directory: directory.join("programs"),
            installed: "/usr/bin/skep".into(),
        };
        let record = Record {
            current: programs.add(&b"current"[..]).unwrap(),
            ..Record::new("installed")
        };
        programs.save(&record).unwrap();
        (programs, record)
    }

    #[test]
    fn saving_removes_unused_programs_and_keeps_unknown_files() {
        let directory = tempfile::tempdir().unwrap();
        let (programs, record) = with_current(directory.path());
        let unused = programs.add(&b"unused"[..]).unwrap();
        fs::create_dir(programs.directory.join("notes")).unwrap();
        programs.save(&record).unwrap();
        assert!(!programs.stored(&unused).exists());
        assert!(programs.directory.join("notes").exists());
        assert_eq!(fs::read(programs.directory.join("skep")).unwrap(), b"current");
        assert_eq!(programs.load().unwrap(), Some(record));
    }

    #[test]
    fn other_users_can_run_every_stored_program_but_not_enter_the_directory() {
        let directory = tempfile::tempdir().unwrap();
        let (programs, record) = with_current(directory.path());
        let mode = |path: &Path| fs::metadata(path).unwrap().mode() & 0o7777;
        let stored =
            [record.current, programs.add(&b"previous"[..]).unwrap()].map(|one| programs.stored(&one));
        for path in &stored {
            assert_eq!(mode(path), 0o755);
            fs::set_permissions(path, Permissions::from_mode(0o700)).unwrap();
        }
        programs.repair_modes().unwrap();
        assert_eq!(stored.map(|path| mode(&path)), [0o755; 2]);
        assert_eq!(mode(&programs.directory), 0o700);
    }

    #[test]
    fn neither_a_damaged_program_nor_an_open_directory_is_trusted() {
        let directory = tempfile::tempdir().unwrap();
        let (programs, record) = with_current(directory.path());
        fs::write(programs.verified(&record, &record.current).unwrap(), "worn").unwrap();
        assert!(programs.verified(&record, &record.current).is_err());
        fs::set_permissions(&programs.directory, Permissions::from_mode(0o777)).unwrap();
        assert!(programs.load().is_err());
    }
}
