//! The file of the access log.

use std::{
    fs::{File, OpenOptions},
    io::{self, Write},
    os::unix::fs::OpenOptionsExt,
    path::PathBuf,
};

use skep_sys::file::{Durability, rename};

/// A longer file is set aside.
const BYTES_MAX: u64 = 64 << 20;

/// A file that is begun anew once it is full. The one before is kept as `NAME.1`. There is none before the first line.
#[derive(Debug)]
pub(crate) struct LogFile {
    path: PathBuf,
    open: Option<(File, u64)>,
    bytes_max: u64,
}

impl LogFile {
    pub(crate) fn new(path: PathBuf) -> Self {
        Self {
            path,
            open: None,
            bytes_max: BYTES_MAX,
        }
    }

    fn open(&mut self) -> io::Result<&mut (File, u64)> {
        if self
            .open
            .as_ref()
            .is_some_and(|(_, bytes)| *bytes >= self.bytes_max)
        {
            self.open = None;
            let mut old = self.path.clone().into_os_string();
            old.push(".1");
            rename(&self.path, old, Durability::Cached)?;
        }
        if self.open.is_none() {
            // Readable by the owner only: it contains client addresses.
            let file = OpenOptions::new()
                .create(true)
                .append(true)
                .mode(0o600)
                .open(&self.path)?;
            let bytes = file.metadata()?.len();
            self.open = Some((file, bytes));
        }
        Ok(self.open.as_mut().expect("it was opened"))
    }
}

impl Write for LogFile {
    fn write(&mut self, text: &[u8]) -> io::Result<usize> {
        let (file, bytes) = self.open()?;
        let written = file.write(text)?;
        *bytes += written as u64;
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_file_is_set_aside_and_the_one_before_it_goes() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("access.log");
        let mut log = LogFile {
            bytes_max: 4,
            ..LogFile::new(path.clone())
        };
        assert!(!path.exists());
        for line in ["one\n", "two\n", "three\n"] {
            log.write_all(line.as_bytes()).unwrap();
        }
        let read = |name: &str| std::fs::read_to_string(directory.path().join(name)).unwrap();
        assert_eq!(
            (read("access.log.1"), read("access.log")),
            ("two\n".into(), "three\n".into())
        );
    }
}
