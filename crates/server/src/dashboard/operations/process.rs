//! The child process of one operation: its user, directory, token and time limit.

use std::{fs, os::unix::fs::chown, path::Path, process::Output, time::Duration};

use rustix::process::geteuid;
use skep_access::{Attributes, Caller, allows};
use skep_deploy_operation::{Access, Action, Operation, OperationSpec};
use skep_sys::child::{self, Capture, Input, Observer};
use tokio::process::Command;

use super::{
    rights,
    scratch::{Scratch, unusable},
    slots::Slot,
};
use crate::{
    authorize::session_token,
    client_process::{self, Connections, Loopback},
    clock::now,
    failure::Failure,
    join::Authorities,
    replica::Replica,
};

const RESULT_BYTES_MAX: usize = 16 << 20;

/// The end of standard error that becomes a failed query's message.
const MESSAGE_BYTES_MAX: usize = 4000;

/// A process that is ready to start.
pub(super) struct Process {
    command: Command,
    input: String,
    limit: Duration,
    loopback: Loopback,
    /// Dropped before the slot, whose user id owns it.
    directory: Scratch,
    _slot: Slot,
}

impl Process {
    pub(super) async fn prepare(
        replica: &Replica,
        caller: &Caller,
        operation: Operation,
        slot: Slot,
    ) -> Result<Self, Failure> {
        let limit = time_limit(&operation);
        let loopback = Loopback::bind().await.map_err(Failure::Internal)?;
        let directory = Scratch::create()?;
        let mut command = client_process::command("operate", &directory.0);
        command.env("TMPDIR", &directory.0);
        // Also for a server that is not root, and whose user may use the engine.
        command.env("DOCKER_HOST", "unix:///dev/null");
        let state = replica.view();
        let is_administrator = allows(&state, &caller.user, &Attributes::resource("*", "*", "*"));
        if geteuid().is_root() && !(is_administrator && rights::reads_repository(&operation)) {
            chown(&directory.0, Some(slot.uid), Some(slot.uid)).map_err(unusable)?;
            command.uid(slot.uid).gid(slot.uid);
        }
        let access = Access {
            server: loopback.url.clone(),
            ca: Authorities::load(&state)?.trusted(now())?.to_pem(),
            token: session_token(replica, caller, limit)?.token,
        };
        let spec = OperationSpec {
            operation,
            access,
            directory: directory.0.clone(),
        };
        let input =
            serde_json::to_string(&spec).map_err(|error| Failure::Internal(error.to_string()))? + "\n";
        Ok(Self {
            command,
            input,
            limit,
            loopback,
            directory,
            _slot: slot,
        })
    }

    pub(super) fn link_bundle(&self, upload: &Path) -> Result<(), Failure> {
        fs::hard_link(upload, self.directory.0.join(OperationSpec::BUNDLE)).map_err(unusable)
    }

    /// Runs the process until it exits by itself; any other end is an error. Dropping the future kills it.
    pub(super) async fn run(
        mut self,
        connections: &Connections,
        progress: &Observer<'_>,
    ) -> Result<Output, String> {
        let options = child::Options {
            timeout: Some(self.limit),
            stdin: Input::KeptOpen(self.input.as_bytes()),
            stdout: Capture::AtMost(RESULT_BYTES_MAX),
            stderr: Capture::Tail(MESSAGE_BYTES_MAX),
            may_leave_daemon: false,
        };
        let ended = tokio::select! {
            ended = child::run_observed(&mut self.command, options, progress) => ended,
            never = self.loopback.forward(connections) => match never {},
        };
        match ended {
            Ok(output) if output.status.code().is_some() => Ok(output),
            Ok(output) => Err(format!(
                "the operation has ended ({}), perhaps at its limit of memory or processor time",
                output.status
            )),
            Err(child::Error::TimedOut) => Err(format!(
                "the operation has not ended within {}",
                skep_api::duration::human(self.limit)
            )),
            Err(error) => Err(format!("cannot run the operation: {error}")),
        }
    }
}

fn time_limit(operation: &Operation) -> Duration {
    match operation {
        Operation::Query(_) | Operation::Channel(_) => Duration::from_mins(2),
        Operation::Action(action) => match **action {
            Action::BackUp { .. } | Action::SetUpBackups { .. } => Duration::from_hours(12),
            _ if action.restores() => Duration::from_hours(12),
            _ => Duration::from_hours(1),
        },
    }
}
