//! Reads a secret from the output of a program on this server, without a shell.

use std::{
    io,
    path::{Path, PathBuf},
    process::Output,
};

use skep_api::validate::CONFIG_BYTES_MAX;
use skep_sys::child::{self, Capture};
use tokio::process::Command;

use crate::directory::too_long;

/// The output of `PROGRAM PATH`; a single line of text loses its line break. Standard error goes to the server's own.
pub(crate) async fn read(allowed: &[PathBuf], program: &Path, path: &str) -> io::Result<Vec<u8>> {
    if !allowed.iter().any(|one| one == program) {
        return Err(io::Error::other(format!(
            "the program is not allowed: start every server with --secret-program {}",
            program.display()
        )));
    }
    // The caller has one deadline for all values of an ExternalSecret.
    let options = child::Options {
        stdout: Capture::AtMost(CONFIG_BYTES_MAX),
        stderr: Capture::Inherit,
        ..child::Options::default()
    };
    let output = child::run(Command::new(program).arg(path), options).await;
    let Output { status, stdout, .. } = output.map_err(|error| match error {
        child::Error::TooLong => too_long(),
        error => io::Error::other(format!("cannot run the program: {error}")),
    })?;
    if !status.success() {
        return Err(io::Error::other(format!(
            "the program has failed ({status}): its messages are in the leader's log"
        )));
    }
    Ok(only_line(&stdout).map(Vec::from).unwrap_or(stdout))
}

fn only_line(output: &[u8]) -> Option<&str> {
    let mut lines = str::from_utf8(output).ok()?.lines();
    lines.next().filter(|_| lines.next().is_none())
}
