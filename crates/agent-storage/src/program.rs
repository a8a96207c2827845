//! Runs the machine's own tools for file systems: those of coreutils, util-linux, e2fsprogs, drbd-utils and tar. No shell is involved.

use std::{
    env,
    ffi::OsString,
    io,
    process::{Command, Output, Stdio},
};

use super::{Result, StorageError};

/// Lines of a program's complaints that go into an error.
const LINES_MAX: usize = 3;

/// A command that finds administrators' programs too, and speaks English.
pub(super) fn command(program: &str) -> Command {
    let mut command = Command::new(program);
    command.env_clear().env("PATH", path()).stdin(Stdio::null());
    command
}

pub(super) fn exists(program: &str) -> bool {
    env::split_paths(&path()).any(|directory| directory.join(program).exists())
}

fn path() -> OsString {
    let mut path = env::var_os("PATH").unwrap_or_else(|| "/usr/bin:/bin".into());
    path.push(":/usr/sbin:/sbin");
    path
}

/// Runs it to its end; returns its output.
pub(super) fn run(command: &mut Command) -> Result<String> {
    let output = command.output();
    outcome(&command.get_program().to_string_lossy(), output)
}

pub(super) fn outcome(program: &str, output: io::Result<Output>) -> Result<String> {
    let output = output.map_err(|error| not_started(program, &error))?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    let complaints = String::from_utf8_lossy(&output.stderr);
    let lines: Vec<&str> = complaints.lines().map(str::trim).take(LINES_MAX).collect();
    let detail = if lines.is_empty() {
        output.status.to_string()
    } else {
        lines.join("; ")
    };
    Err(StorageError::Program {
        program: program.to_owned(),
        detail,
    })
}

pub(super) fn not_started(program: &str, error: &io::Error) -> StorageError {
    let detail = match error.kind() {
        io::ErrorKind::NotFound => "install it on the node".to_owned(),
        _ => error.to_string(),
    };
    StorageError::Program {
        program: program.to_owned(),
        detail,
    }
}
