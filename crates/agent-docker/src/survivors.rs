//! Ends the processes of a container that the engine reports as exited although they run.
//!
//! A shim's death does not end its containers. containerd starts a clean-up for each, kills that after 5 s, and then announces the
//! exit code 255 without having seen an exit. A second copy of the container must not start beside the first.

use std::{fs, time::Duration};

use rustix::process::{Pid, PidfdFlags, Signal, pidfd_open, pidfd_send_signal};
use skep_agent_runtime::{Container, RunState};
use tokio::{task::spawn_blocking, time::sleep};

use super::procfs;

/// containerd's code for an exit that it has not seen.
const UNSEEN: i32 = 255;

/// A killed process gets about two seconds to end. It may wait longer for a disk.
const ROUNDS: u32 = 40;
const PAUSE: Duration = Duration::from_millis(50);

/// The container as it is: running, for as long as a process is left in its cgroup.
pub(super) async fn settle(mut container: Container) -> Container {
    let RunState::Exited {
        code: UNSEEN,
        started: Some(started),
        ..
    } = container.state
    else {
        return container;
    };
    for round in 0..ROUNDS {
        let id = container.id.clone();
        let killed = spawn_blocking(move || kill_all(&id)).await.unwrap_or_default();
        if killed == 0 {
            return container;
        }
        if round == 0 {
            tracing::warn!(
                container = container.name,
                killed,
                "killing processes that the engine takes for ended"
            );
        }
        sleep(PAUSE).await;
    }
    container.state = RunState::Running { started };
    container
}

/// Returns the number of living processes that it has found. Blocks.
fn kill_all(id: &str) -> usize {
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    let pids = entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    let is_alive =
        |pid: &i32| procfs::belongs_to(*pid, id) && procfs::process(*pid).is_some_and(|found| !found.is_dead);
    let kill = |pid: i32| {
        let process = pidfd_open(Pid::from_raw(pid)?, PidfdFlags::empty()).ok()?;
        // Its number may have gone to another process meanwhile.
        procfs::belongs_to(pid, id).then(|| pidfd_send_signal(&process, Signal::KILL).ok())
    };
    pids.filter(is_alive).filter_map(kill).count()
}
