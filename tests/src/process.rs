//! Command lines, the outcomes of commands, and processes in the background.

use std::{
    fs::{self, File},
    path::{Path, PathBuf},
    process::{Child, Output},
    time::Duration,
};

use crate::as_soon_as;

/// The output and exit code of a command.
#[derive(Debug)]
pub struct Outcome {
    /// Exit code; -1 after a signal.
    pub code: i32,
    /// Standard output.
    pub stdout: String,
    /// Standard error.
    pub stderr: String,
}

/// A process that is killed when dropped.
pub struct Background(pub Child);

impl From<Output> for Outcome {
    fn from(output: Output) -> Self {
        Self {
            code: output.status.code().unwrap_or(-1),
            stdout: String::from_utf8_lossy(&output.stdout).into_owned(),
            stderr: String::from_utf8_lossy(&output.stderr).into_owned(),
        }
    }
}

impl Drop for Background {
    fn drop(&mut self) {
        // `kill` fails for a process that has exited.
        drop(self.0.kill());
        drop(self.0.wait());
    }
}

/// Kills a daemon, and waits until its sockets and locks are free: a child that it has just forked holds them until its `exec`.
pub(crate) fn crash(mut daemon: Child) {
    let command_line = |process: PathBuf| {
        fs::read(process.join("cmdline"))
            .ok()
            .filter(|line| !line.is_empty())
    };
    let own = command_line(format!("/proc/{}", daemon.id()).into());
    daemon.kill().expect("the process runs");
    daemon.wait().expect("its end");
    as_soon_as(
        "no fork of the killed daemon is left",
        Duration::from_secs(30),
        || {
            let processes = fs::read_dir("/proc").expect("it is mounted").flatten();
            let mut lines = processes.filter_map(|process| command_line(process.path()));
            lines.all(|line| Some(&line) != own.as_ref()).then_some(())
        },
    );
}

/// Splits a command line at whitespace, without quoting.
pub fn words(line: &str) -> Vec<&str> {
    line.split_whitespace().collect()
}

/// Opens a daemon's log for appending.
pub fn log_file(path: impl AsRef<Path>) -> File {
    let file = File::options().create(true).append(true).open(path);
    file.expect("a log")
}

/// Asserts that `text` contains `part`.
#[track_caller]
pub fn assert_contains(text: &str, part: &str) {
    assert!(text.contains(part), "no {part:?} in:\n{text}");
}

/// Asserts that a command has failed, with `reason` in its standard error.
#[track_caller]
pub fn assert_fails(outcome: &Outcome, reason: &str) {
    assert_ne!(outcome.code, 0, "{reason}: {outcome:?}");
    assert_contains(&outcome.stderr, reason);
}

/// As [`assert_fails`], with exit code 1.
#[track_caller]
pub fn assert_refused(outcome: &Outcome, reason: &str) {
    assert_eq!(outcome.code, 1, "{reason}: {outcome:?}");
    assert_contains(&outcome.stderr, reason);
}
