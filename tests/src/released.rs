//! Programs and data directories of earlier releases, by format or, from 1.0.0 on, by version; stored in `tests/released`.

use std::{
    fmt::Display,
    fs::File,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use skep_sys::file::{self, Durability};

use crate::{kubernetes::in_repository, skep_binary};

/// The path of a release's file.
pub fn file(release: impl Display, name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("released/{release}/{name}"))
}

/// The path of the program under test.
pub fn under_test() -> PathBuf {
    skep_binary()
}

/// The program of the last release: `SKEP_RELEASED`, or else a build of its commit, which takes minutes the first time.
///
/// # Panics
/// If there is neither.
pub fn last_program() -> PathBuf {
    let mut script = Command::new(in_repository("scripts/released"));
    let output = script
        .stderr(Stdio::inherit())
        .output()
        .expect("bash is installed");
    assert!(output.status.success(), "the last release's program is missing");
    String::from_utf8_lossy(&output.stdout).trim_end().into()
}

/// The release's program, for x86-64.
///
/// # Panics
/// If it cannot be unpacked: `./dev setup` installs `xz`.
pub fn program(format: u32) -> PathBuf {
    let tests = std::env::current_exe().expect("a test knows its own path");
    let directory = tests.parent().expect("it is in a directory");
    let program = directory.join(format!("skep-of-format-{format}"));
    if program.exists() {
        return program;
    }
    // Concurrent tests may each unpack it; the last copy stays.
    let draft = tempfile::Builder::new()
        .permissions(std::os::unix::fs::PermissionsExt::from_mode(0o755))
        .tempfile_in(directory)
        .expect("the directory takes files");
    let packed = File::open(file(format, "skep.xz")).expect("the release's program");
    let output = draft.as_file().try_clone().expect("a handle");
    let unpacked = Command::new("xz")
        .arg("-dc")
        .stdin(packed)
        .stdout(output)
        .stderr(Stdio::inherit())
        .status();
    assert!(unpacked.expect("xz is installed: run ./dev setup").success());
    // A file that is open for writing cannot be executed.
    let path = draft.into_temp_path();
    file::rename(&path, &program, Durability::Cached).expect("a new name");
    program
}
