//! A log file that is rotated by size.

use std::{
    fs::{self, File, OpenOptions},
    io::{self, Write},
    os::unix::fs::OpenOptionsExt,
    path::{Path, PathBuf},
};

use skep_sys::file::{Durability, rename};

pub(super) struct RotatingFile {
    path: PathBuf,
    bytes_max: u64,
    backups: u32,
    file: File,
}

impl RotatingFile {
    /// Opens the file for appending; a new one is readable by its owner only.
    pub(super) fn open(path: &Path, bytes_max: u64, backups: u32) -> io::Result<Self> {
        path.parent().map(fs::create_dir_all).transpose()?;
        let file = OpenOptions::new()
            .create(true)
            .append(true)
            .mode(0o600)
            .open(path)?;
        Ok(Self {
            path: path.to_owned(),
            bytes_max,
            backups,
            file,
        })
    }

    /// Appends a whole line or, on a full disk, nothing.
    pub(super) fn append(&mut self, line: &str) -> io::Result<()> {
        let mut bytes = self.file.metadata()?.len();
        // A link such as /dev/stdout must not be renamed.
        if bytes > 0 && bytes + line.len() as u64 > self.bytes_max && !self.path.is_symlink() {
            self.rotate()?;
            bytes = 0;
        }
        self.file
            .write_all(line.as_bytes())
            .inspect_err(|_| drop(self.file.set_len(bytes)))
    }

    fn rotate(&mut self) -> io::Result<()> {
        // If the file is gone, as after a failed rotation, shifting again would only lose a backup.
        if self.path.exists() {
            for number in (1..self.backups)
                .rev()
                .filter(|number| self.backup(*number).exists())
            {
                rename(self.backup(number), self.backup(number + 1), Durability::Cached)?;
            }
            rename(&self.path, self.backup(1), Durability::Cached)?;
        }
        *self = Self::open(&self.path, self.bytes_max, self.backups)?;
        Ok(())
    }

    fn backup(&self, number: u32) -> PathBuf {
        self.path.with_added_extension(number.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rotation_keeps_whole_lines_and_the_newest_backups() {
        let directory = tempfile::tempdir().unwrap();
        let mut file = RotatingFile::open(&directory.path().join("audit.log"), 5, 2).unwrap();
        (1..=7).for_each(|number| file.append(&format!("{number}\n")).unwrap());
        let read = |name| fs::read_to_string(directory.path().join(name)).unwrap();
        assert_eq!(
            ["audit.log.2", "audit.log.1", "audit.log"].map(read),
            ["3\n4\n", "5\n6\n", "7\n"]
        );
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 3);
    }
}
