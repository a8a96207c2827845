//! One call of a hook program: without a shell, bounded in time and output.

use std::{
    io,
    process::{Output, Stdio},
    time::Duration,
};

use futures::FutureExt;
use rustix::process::{Pid, Signal, kill_process_group};
use serde::Serialize;
use skep_api::{Machine, NodePool, duration, names};
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWriteExt},
    process::{Child, Command},
    time::timeout,
};

use crate::{Join, ProviderError, config::Hook, error::excerpt};

/// The part of each output that is kept.
const OUTPUT_BYTES_MAX: u64 = 4 << 20;

/// How long output is read after the exit: a daemon that the program has started may hold the pipes for ever.
const LINGER: Duration = Duration::from_secs(1);

/// The program's standard input. For scripts without a JSON parser, the same is in its environment.
#[derive(Serialize)]
pub(super) struct Request<'a> {
    pub(super) action: &'a str,
    pub(super) pool: &'a str,
    pub(super) name: Option<&'a str>,
    pub(super) zone: Option<&'a str>,
    pub(super) join: Option<&'a Join>,
}

/// Kills the process group of a program that is abandoned before it exits.
struct Running(Child);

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
        let output = timeout(limit, self.output(hook))
            .await
            .map_err(|_| {
                ProviderError::Unanswered(format!(
                    "{action} has not ended within {}",
                    duration::human(limit)
                ))
            })?
            .map_err(|error| ProviderError::Failed(format!("cannot run {}: {error}", hook.command[0])))?;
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
        command.args(&hook.command[1..]).arg(self.action).process_group(0);
        command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        command.envs([
            ("MACHINE_POOL", self.pool),
            ("MACHINE_NAME", self.name.unwrap_or_default()),
            ("MACHINE_ZONE", self.zone.unwrap_or_default()),
            (
                "JOIN_SERVERS",
                &self.join.map(|join| join.servers.join(",")).unwrap_or_default(),
            ),
            ("JOIN_TOKEN", self.join.map_or("", |join| &join.token)),
        ]);
        command
    }

    async fn output(&self, hook: &Hook) -> io::Result<Output> {
        let mut running = Running(self.command(hook).spawn()?);
        let child = &mut running.0;
        if let Some(mut stdin) = child.stdin.take() {
            // The program need not read it.
            stdin
                .write_all((serde_json::to_string(self)? + "\n").as_bytes())
                .await
                .ok();
        }
        let mut stdout = Vec::new();
        let mut stderr = Vec::new();
        let status = {
            let reading = futures::future::join(
                read(child.stdout.take(), &mut stdout),
                read(child.stderr.take(), &mut stderr),
            );
            let mut reading = std::pin::pin!(reading.map(drop));
            tokio::select! {
                () = &mut reading => child.wait().await?,
                status = child.wait() => {
                    timeout(LINGER, reading).await.ok();
                    status?
                }
            }
        };
        Ok(Output {
            status,
            stdout,
            stderr,
        })
    }
}

async fn read(pipe: Option<impl AsyncRead + Unpin>, kept: &mut Vec<u8>) -> io::Result<()> {
    let Some(mut pipe) = pipe else { return Ok(()) };
    let mut head = (&mut pipe).take(OUTPUT_BYTES_MAX);
    while head.read_buf(kept).await? > 0 {}
    tokio::io::copy(&mut pipe, &mut tokio::io::sink()).await.map(drop)
}

impl Drop for Running {
    fn drop(&mut self) {
        // There is an id only until the child is reaped, so it cannot be another process's yet.
        if let Some(group) = self.0.id().and_then(|id| Pid::from_raw(id.cast_signed())) {
            kill_process_group(group, Signal::KILL).ok();
        }
    }
}
