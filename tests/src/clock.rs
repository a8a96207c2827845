//! A wall clock that tests can set while processes run.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
    time::UNIX_EPOCH,
};

use skep_sys::file::{self, Durability};

use crate::{Host, preloadable};

/// This machine with a wall clock of its own for the processes started on it. Their monotonic clock is the real one.
pub struct Clock {
    file: PathBuf,
    library: PathBuf,
}

impl Clock {
    /// A correct clock, stored in this file.
    ///
    /// # Panics
    /// If libfaketime is not installed: `./dev setup` installs it.
    pub fn new(file: PathBuf) -> Self {
        let directories = fs::read_dir("/usr/lib").expect("there are libraries");
        let paths = directories.map(|directory| directory.expect("a directory").path());
        let mut libraries = paths.map(|path| path.join("faketime/libfaketime.so.1"));
        let library = libraries.find(|path| path.exists());
        let clock = Self {
            file,
            library: library.expect("libfaketime is installed: run ./dev setup"),
        };
        clock.set(0);
        clock
    }

    /// The environment of a process with this clock.
    pub fn variables(&self) -> [(&'static str, String); 5] {
        [
            ("LD_PRELOAD", self.library.display().to_string()),
            ("FAKETIME_TIMESTAMP_FILE", self.file.display().to_string()),
            ("FAKETIME_NO_CACHE", "1".to_owned()),
            ("FAKETIME_DONT_FAKE_MONOTONIC", "1".to_owned()),
            ("FAKETIME_DONT_RESET", "1".to_owned()),
        ]
    }

    /// Sets the clock this many seconds ahead (or behind, if negative).
    pub fn set(&self, seconds: i64) {
        let draft = self.file.with_extension("draft");
        fs::write(&draft, format!("{seconds:+}\n")).expect("a file");
        file::rename(draft, &self.file, Durability::Cached).expect("a file");
    }
}

impl Host for Clock {
    fn command(&self, program: &Path) -> Command {
        let mut command = Command::new(preloadable(program));
        command.envs(self.variables());
        command
    }

    fn address(&self) -> String {
        "127.0.0.1".to_owned()
    }
}

/// The real time.
pub fn seconds_since_1970() -> i64 {
    let since = UNIX_EPOCH.elapsed().expect("a clock that is set");
    since.as_secs().cast_signed()
}
