//! One call of a hook program: without a shell, bounded in time and output.

use serde::Serialize;
use skep_api::{Machine, NodePool, duration, names};
use skep_sys::child::{self, Capture, Input};
use tokio::process::Command;

use crate::{Join, ProviderError, config::Hook, error::excerpt};

/// The part of each output that is kept.
const OUTPUT_BYTES_MAX: usize = 4 << 20;

/// The program's standard input. For scripts without a JSON parser, the same is in its environment.
#[derive(Serialize)]
pub(super) struct Request<'a> {
    pub(super) action: &'a str,
    pub(super) pool: &'a str,
    pub(super) name: Option<&'a str>,
    pub(super) zone: Option<&'a str>,
    pub(super) join: Option<&'a Join>,
}

impl<'a> Request<'a> {
    pub(super) fn new(action: &'a str, pool: &'a NodePool, machine: Option<&'a Machine>) -> Self {
        let (name, zone) = machine
            .map(|machine| (machine.name.as_str(), machine.zone.as_str()))
            .unzip();
        Self {
            action,
            pool: &pool.metadata.name,
            name,
            zone,
            join: None,
        }
    }

    /// The program's standard output.
    pub(super) async fn run(&self, hook: &Hook) -> Result<Vec<u8>, ProviderError> {
        // A pool's status can be written through the API, and scripts put these into paths and command lines.
        if let Some(problem) = self
            .name
            .and_then(names::dns_label)
            .or_else(|| names::label_value(self.zone?))
        {
            return Err(ProviderError::Failed(format!(
                "the machine's name or zone {problem}"
            )));
        }
        let action = self.action;
        let limit = hook.timeout.0;
        let line = serde_json::to_string(self).expect("all keys are strings") + "\n";
        let options = child::Options {
            timeout: Some(limit),
            stdin: Input::Bytes(line.as_bytes()),
            stdout: Capture::Head(OUTPUT_BYTES_MAX),
            stderr: Capture::Head(OUTPUT_BYTES_MAX),
            may_leave_daemon: true,
        };
        let output = child::run(&mut self.command(hook), options).await;
        let output = output.map_err(|error| match error {
            child::Error::TimedOut => ProviderError::Unanswered(format!(
                "{action} has not ended within {}",
                duration::human(limit)
            )),
            error => ProviderError::Failed(format!("cannot run {}: {error}", hook.command[0])),
        })?;
        if output.status.success() {
            return Ok(output.stdout);
        }
        let mut errors = String::from_utf8_lossy(&output.stderr).into_owned();
        if let Some(join) = self.join {
            errors = errors.replace(&join.token, "<token>");
        }
        let last = excerpt(errors.trim().lines().last().unwrap_or("no message"));
        Err(ProviderError::Failed(format!(
            "{action} has failed ({}): {last}",
            output.status
        )))
    }

    fn command(&self, hook: &Hook) -> Command {
        let mut command = Command::new(&hook.command[0]);
        command.args(&hook.command[1..]).arg(self.action);
        command.envs([
            ("MACHINE_POOL", self.pool),
            ("MACHINE_NAME", self.name.unwrap_or_default()),
            ("MACHINE_ZONE", self.zone.unwrap_or_default()),
            (
                "JOIN_SERVERS",
                &self.join.map_or_default(|join| join.servers.join(",")),
            ),
            ("JOIN_TOKEN", self.join.map_or("", |join| &join.token)),
        ]);
        command
    }
}
