//! Kills commands whose caller has disconnected. The engine has no API for that, and lets them continue.

use std::{fs, time::Duration};

use bollard::Docker as Client;
use rustix::process::{Pid, PidfdFlags, Signal, pidfd_open, pidfd_send_signal};
use tokio::runtime::Handle;

/// The most attempts to find the process of a command that was just started.
const POLLS: u32 = 100;
const POLL_PAUSE: Duration = Duration::from_millis(100);

/// Kills a command if dropped before its end.
pub(super) struct KillGuard(Option<(Client, String)>);

impl KillGuard {
    pub(super) fn new(client: &Client, exec_id: &str) -> Self {
        Self(Some((client.clone(), exec_id.to_owned())))
    }

    /// Disarms the guard after the command has exited.
    pub(super) fn release(mut self) {
        self.0 = None;
    }
}

impl Drop for KillGuard {
    fn drop(&mut self) {
        if let (Some((client, exec_id)), Ok(runtime)) = (self.0.take(), Handle::try_current()) {
            runtime.spawn(async move { end(&client, &exec_id).await });
        }
    }
}

async fn end(client: &Client, exec_id: &str) {
    for _ in 0..POLLS {
        let Ok(found) = client.inspect_exec(exec_id).await else {
            return;
        };
        if found.exit_code.is_some() {
            return;
        }
        let pid = found.pid.and_then(|pid| i32::try_from(pid).ok());
        if let (Some(pid), Some(container)) = (pid.and_then(Pid::from_raw), found.container_id) {
            kill(pid, &container);
            return;
        }
        tokio::time::sleep(POLL_PAUSE).await;
    }
}

/// Kills a process and its descendants. Only processes in the container's cgroup are killed: the process id may belong to
/// another machine, or have been reused.
fn kill(pid: Pid, container: &str) {
    let number = pid.as_raw_nonzero();
    let Ok(process) = pidfd_open(pid, PidfdFlags::empty()) else {
        return;
    };
    let cgroups = fs::read_to_string(format!("/proc/{number}/cgroup")).unwrap_or_default();
    if container.is_empty() || !cgroups.contains(container) {
        tracing::debug!(%number, container, "cannot kill an exec command: its process is not visible");
        return;
    }
    let children = fs::read_to_string(format!("/proc/{number}/task/{number}/children")).unwrap_or_default();
    if let Err(error) = pidfd_send_signal(&process, Signal::KILL) {
        tracing::debug!(%number, %error, "cannot kill a process of an exec command");
    }
    let children = children.split_whitespace().filter_map(|child| child.parse().ok());
    children
        .filter_map(Pid::from_raw)
        .for_each(|child| kill(child, container));
}
