//! Atomic replacement of files: readers, and a restart after a crash, find either the old or the new content.

use std::{
    fs::{self, File, OpenOptions, Permissions},
    io::{self, ErrorKind, Write},
    os::unix::fs::{OpenOptionsExt, PermissionsExt},
    path::{Path, PathBuf},
};

/// The permissions of a new file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// 0666, less the process's umask.
    Umask,
    /// These bits, whatever the umask.
    Exact(u32),
}

impl Mode {
    /// For the owner only.
    pub const PRIVATE: Self = Self::Exact(0o600);
}

/// Whether a change survives a power cut.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Durability {
    /// The file and its directory are on disk when the call returns.
    Synced,
    /// Left to the kernel: after a power cut, a replaced file may be empty.
    Cached,
}

/// A new file that takes the place of another once it is complete. Removed if it is dropped before.
#[derive(Debug)]
pub struct Draft {
    file: File,
    path: PathBuf,
    is_committed: bool,
}

/// Replaces the content of `path`, by way of [`Draft::beside`].
///
/// # Errors
/// The old content stays, unless only the directory could not be synced.
pub fn replace(path: &Path, content: impl AsRef<[u8]>, mode: Mode, durability: Durability) -> io::Result<()> {
    let mut draft = Draft::beside(path, mode)?;
    draft.write_all(content.as_ref())?;
    draft.commit(path, durability)
}

/// Renames a file, directory, link or socket. [`Durability::Synced`] syncs the target's directory, not the content.
///
/// # Errors
/// As `rename(2)` and `fsync(2)`.
#[expect(clippy::disallowed_methods, reason = "the one place that renames")]
pub fn rename(from: impl AsRef<Path>, to: impl AsRef<Path>, durability: Durability) -> io::Result<()> {
    fs::rename(from, &to)?;
    match durability {
        Durability::Synced => sync_dir(directory_of(to.as_ref())),
        Durability::Cached => Ok(()),
    }
}

/// Writes a directory's entries to disk.
///
/// # Errors
/// As `open(2)` and `fsync(2)`.
pub fn sync_dir(directory: &Path) -> io::Result<()> {
    File::open(directory)?.sync_all()
}

impl Draft {
    /// A draft named `TARGET.new`, for a file with one writer at a time. What a crash leaves is replaced by the next draft.
    ///
    /// # Errors
    /// If the file cannot be created.
    pub fn beside(target: &Path, mode: Mode) -> io::Result<Self> {
        Self::at(target.with_added_extension("new"), mode)
    }

    /// A draft with a random name beside `target`, for a file that several processes may write, or a directory that is not skep's.
    ///
    /// # Errors
    /// If the file cannot be created.
    pub fn unique(target: &Path, mode: Mode) -> io::Result<Self> {
        let name = format!(".skep-{:016x}.new", rand::random::<u64>());
        Self::at(directory_of(target).join(name), mode)
    }

    /// A draft at this path, on the target's file system. A file or link that is there is removed, never followed.
    ///
    /// # Errors
    /// If the file cannot be created.
    pub fn at(path: PathBuf, mode: Mode) -> io::Result<Self> {
        match fs::remove_file(&path) {
            Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
            _ => {}
        }
        let bits = match mode {
            Mode::Umask => 0o666,
            Mode::Exact(bits) => bits,
        };
        let mut options = OpenOptions::new();
        let draft = Self {
            file: options
                .read(true)
                .write(true)
                .create_new(true)
                .mode(bits)
                .open(&path)?,
            path,
            is_committed: false,
        };
        // Only if the umask took some: FAT, as on a USB stick, refuses to change a mode.
        if mode != Mode::Umask && draft.file.metadata()?.permissions().mode() & bits != bits {
            draft.file.set_permissions(Permissions::from_mode(bits))?;
        }
        Ok(draft)
    }

    /// The open file.
    pub fn file(&mut self) -> &mut File {
        &mut self.file
    }

    /// The path of the temporary file.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Puts the draft in the place of `target`.
    ///
    /// # Errors
    /// The target stays as it was, unless only the directory could not be synced.
    pub fn commit(mut self, target: &Path, durability: Durability) -> io::Result<()> {
        if durability == Durability::Synced {
            self.file.sync_all()?;
        }
        rename(&self.path, target, durability)?;
        self.is_committed = true;
        Ok(())
    }
}

impl Write for Draft {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.file.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

impl Drop for Draft {
    fn drop(&mut self) {
        if !self.is_committed {
            // The error that abandoned the draft is the one to report.
            fs::remove_file(&self.path).ok();
        }
    }
}

fn directory_of(path: &Path) -> &Path {
    let parent = path
        .parent()
        .filter(|directory| !directory.as_os_str().is_empty());
    parent.unwrap_or(Path::new("."))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(directory: &Path) -> Vec<String> {
        let entries = fs::read_dir(directory).unwrap();
        let mut names: Vec<_> = entries
            .map(|entry| entry.unwrap().file_name().into_string().unwrap())
            .collect();
        names.sort();
        names
    }

    #[test]
    fn a_file_is_replaced_with_its_mode_and_no_draft_stays() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("a.json");
        replace(&path, "old", Mode::PRIVATE, Durability::Cached).unwrap();
        replace(&path, "new", Mode::Exact(0o666), Durability::Synced).unwrap();
        assert_eq!(fs::read_to_string(&path).unwrap(), "new");
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o666);
        assert_eq!(names(directory.path()), ["a.json"]);
    }

    #[test]
    fn an_abandoned_draft_leaves_the_old_content() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("a");
        fs::write(&path, "old").unwrap();
        Draft::unique(&path, Mode::Umask)
            .unwrap()
            .write_all(b"ne")
            .unwrap();
        assert_eq!(fs::read_to_string(&path).unwrap(), "old");
        assert_eq!(names(directory.path()), ["a"]);
    }

    #[test]
    fn a_link_in_the_place_of_the_draft_is_not_followed() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("key");
        let other = directory.path().join("other");
        fs::write(&other, "theirs").unwrap();
        std::os::unix::fs::symlink(&other, directory.path().join("key.new")).unwrap();
        replace(&path, "secret", Mode::PRIVATE, Durability::Synced).unwrap();
        assert_eq!(fs::read_to_string(&other).unwrap(), "theirs");
        assert_eq!(names(directory.path()), ["key", "other"]);
    }
}
