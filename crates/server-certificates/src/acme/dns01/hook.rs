//! [`Hook`]: a program of this server that adds and removes TXT records. It runs without a shell, bounded in time and output.

use std::{
    io,
    path::PathBuf,
    pin::pin,
    process::{ExitStatus, Stdio},
    time::Duration,
};

use rustix::process::{Pid, Signal, kill_process_group};
use skep_api::duration::human;
use tokio::{
    io::AsyncReadExt,
    process::{Child, ChildStderr, Command},
    time::timeout,
};

use super::{DnsError, Settings};

/// The end of standard error that is kept.
const TAIL_BYTES: usize = 400;

/// How long standard error is read after the exit: a daemon that the program has started may hold the pipe for ever.
const LINGER: Duration = Duration::from_secs(1);

/// A program that the server's flags allow.
#[derive(Clone, Debug)]
pub(super) struct Hook {
    program: PathBuf,
    timeout: Duration,
}

/// Kills the process group of a program that is abandoned before it exits.
struct Running(Child);

impl Hook {
    pub(super) fn new(settings: &Settings, program: &str) -> Result<Self, DnsError> {
        let program = PathBuf::from(program);
        if !settings.programs.contains(&program) {
            return Err(DnsError::HookNotAllowed(program));
        }
        let timeout = settings.hook_timeout;
        Ok(Self { program, timeout })
    }

    /// Runs `PROGRAM ACTION NAME. TEXT`. An error has the last line of its standard error.
    pub(super) async fn run(&self, action: &'static str, name: &str, text: &str) -> Result<(), DnsError> {
        let mut tail = Vec::new();
        let arguments = [action, &format!("{name}."), text];
        let why = match timeout(self.timeout, self.call(arguments, &mut tail)).await {
            Ok(Ok(status)) if status.success() => return Ok(()),
            Ok(Ok(status)) => {
                let errors = String::from_utf8_lossy(&tail);
                let last = errors.trim().lines().last().unwrap_or("no message");
                format!("has failed ({status}): {last}")
            }
            Ok(Err(error)) => format!("cannot be run: {error}"),
            Err(_) => format!("has not ended within {}", human(self.timeout)),
        };
        Err(DnsError::Hook {
            program: self.program.clone(),
            action,
            name: name.to_owned(),
            why,
        })
    }

    async fn call(&self, arguments: [&str; 3], tail: &mut Vec<u8>) -> io::Result<ExitStatus> {
        let mut command = Command::new(&self.program);
        command.args(arguments).process_group(0);
        command
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::piped());
        let mut running = Running(command.spawn()?);
        let child = &mut running.0;
        let mut reading = pin!(read_tail(child.stderr.take().expect("it is piped"), tail));
        tokio::select! {
            () = &mut reading => child.wait().await,
            status = child.wait() => {
                timeout(LINGER, reading).await.ok();
                status
            }
        }
    }
}

async fn read_tail(mut pipe: ChildStderr, tail: &mut Vec<u8>) {
    let mut buffer = [0; 4096];
    while let Ok(length @ 1..) = pipe.read(&mut buffer).await {
        tail.extend(&buffer[..length]);
        tail.drain(..tail.len().saturating_sub(TAIL_BYTES));
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        // There is an id only until the child is reaped, so it cannot be another process's yet.
        if let Some(group) = self.0.id().and_then(|id| Pid::from_raw(id.cast_signed())) {
            kill_process_group(group, Signal::KILL).ok();
        }
    }
}
