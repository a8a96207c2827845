//! [`Hook`]: a program of this server that adds and removes TXT records. It runs without a shell, bounded in time and output.

use std::{path::PathBuf, time::Duration};

use skep_api::duration::human;
use skep_sys::child::{self, Capture};
use tokio::process::Command;

use super::{DnsError, Settings};

/// The end of standard error that is kept.
const TAIL_BYTES: usize = 400;

/// A program that the server's flags allow.
#[derive(Clone, Debug)]
pub(super) struct Hook {
    program: PathBuf,
    timeout: Duration,
}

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
        let mut command = Command::new(&self.program);
        command.args([action, &format!("{name}."), text]);
        let options = child::Options {
            timeout: Some(self.timeout),
            stderr: Capture::Tail(TAIL_BYTES),
            may_leave_daemon: true,
            ..child::Options::default()
        };
        let why = match child::run(&mut command, options).await {
            Ok(output) if output.status.success() => return Ok(()),
            Ok(output) => {
                let errors = String::from_utf8_lossy(&output.stderr);
                let last = errors.trim().lines().last().unwrap_or("no message");
                format!("has failed ({}): {last}", output.status)
            }
            Err(child::Error::TimedOut) => format!("has not ended within {}", human(self.timeout)),
            Err(error) => format!("cannot be run: {error}"),
        };
        Err(DnsError::Hook {
            program: self.program.clone(),
            action,
            name: name.to_owned(),
            why,
        })
    }
}
