//! Reads a secret from the output of a program on this server, without a shell.

use std::{
    io,
    path::{Path, PathBuf},
    process::Stdio,
};

use rustix::process::{Pid, Signal, kill_process_group};
use skep_api::validate::CONFIG_BYTES_MAX;
use tokio::{
    io::AsyncReadExt,
    process::{Child, Command},
};

use crate::directory::within_limit;

/// Kills the process group of a program that is abandoned before it exits.
struct Running(Child);

/// The output of `PROGRAM PATH`; a single line of text loses its line break. Standard error goes to the server's own.
pub(crate) async fn read(allowed: &[PathBuf], program: &Path, path: &str) -> io::Result<Vec<u8>> {
    if !allowed.iter().any(|one| one == program) {
        return Err(io::Error::other(format!(
            "the program is not allowed: start every server with --secret-program {}",
            program.display()
        )));
    }
    let child = Command::new(program)
        .arg(path)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .process_group(0)
        .spawn();
    let mut running =
        Running(child.map_err(|error| io::Error::other(format!("cannot run the program: {error}")))?);
    let stdout = running.0.stdout.take().expect("it is piped");
    let mut output = Vec::new();
    stdout
        .take(CONFIG_BYTES_MAX as u64 + 1)
        .read_to_end(&mut output)
        .await?;
    let output = within_limit(output)?;
    let status = running.0.wait().await?;
    if !status.success() {
        return Err(io::Error::other(format!(
            "the program has failed ({status}): its messages are in the leader's log"
        )));
    }
    Ok(only_line(&output).map(Vec::from).unwrap_or(output))
}

fn only_line(output: &[u8]) -> Option<&str> {
    let mut lines = str::from_utf8(output).ok()?.lines();
    lines.next().filter(|_| lines.next().is_none())
}

impl Drop for Running {
    fn drop(&mut self) {
        // There is an id only until the child is reaped, so it cannot be another process's yet.
        if let Some(group) = self.0.id().and_then(|id| Pid::from_raw(id.cast_signed())) {
            kill_process_group(group, Signal::KILL).ok();
        }
    }
}
