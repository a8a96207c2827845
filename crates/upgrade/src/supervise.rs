//! Runs a daemon as a child process that shares the supervisor's fate: signals are forwarded, and it dies with it.

use std::{io, os::unix::process::CommandExt, pin::pin, process::Command, time::Duration};

use nix::{
    sys::{
        prctl,
        signal::{Signal, kill},
        wait::{WaitPidFlag, WaitStatus, waitpid},
    },
    unistd::{Pid, getpid, getppid},
};
use tokio::signal::unix::{SignalKind, signal};

use crate::watchdog;

/// Exit codes are those of a shell: 128 + N after signal N.
pub(crate) enum Termination {
    /// The child ended by itself.
    Exited(i32),
    /// The supervisor was signalled to stop.
    Stopped(i32),
    /// The child had not passed its trial in time, and was killed.
    TimedOut,
}

/// Must run on the main thread: the kernel kills the child when the spawning thread ends.
pub(crate) async fn supervise(
    command: Command,
    timeout: Duration,
    has_passed: impl Fn() -> bool,
) -> io::Result<Termination> {
    let mut children = signal(SignalKind::child())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    let child = spawn(command)?;
    let mut deadline = pin!(tokio::time::sleep(timeout));
    let mut stopping = false;
    let mut passed = None;
    let code = loop {
        let stop = async {
            tokio::select! { _ = interrupt.recv() => {}, _ = terminate.recv() => {} }
        };
        tokio::select! {
            // Ctrl-C reaches the child too: its exit is no failure then.
            biased;
            () = stop => {
                kill(child, if stopping { Signal::SIGKILL } else { Signal::SIGTERM })?;
                stopping = true;
            }
            _ = children.recv() => if let Some(code) = reap(child)? { break code },
            () = &mut deadline, if passed.is_none() => if !*passed.insert(has_passed()) { kill(child, Signal::SIGKILL)? },
        }
    };
    Ok(match (stopping, passed) {
        (true, _) => Termination::Stopped(code),
        (false, Some(false)) => Termination::TimedOut,
        (false, _) => Termination::Exited(code),
    })
}

#[expect(
    unsafe_code,
    reason = "the parent-death signal can only be set between fork and exec"
)]
fn spawn(mut command: Command) -> io::Result<Pid> {
    let parent = getpid();
    let die_with_parent = move || -> io::Result<()> {
        prctl::set_pdeathsig(Signal::SIGKILL)?;
        if getppid() == parent {
            Ok(())
        } else {
            Err(io::ErrorKind::Interrupted.into())
        }
    };
    // SAFETY: the closure makes two system calls, and neither allocates nor locks.
    unsafe { command.pre_exec(die_with_parent) };
    // The service's state is the supervisor's to report. The child only feeds the watchdog.
    command.envs(watchdog::own_socket().map(|socket| (watchdog::SUPERVISED_SOCKET, socket)));
    let child = command.env_remove("NOTIFY_SOCKET").spawn()?;
    Ok(Pid::from_raw(child.id().cast_signed()))
}

/// The child's exit code, if it has ended. Also reaps the children of the daemon that this process was before.
fn reap(child: Pid) -> io::Result<Option<i32>> {
    loop {
        match waitpid(None, Some(WaitPidFlag::WNOHANG))? {
            WaitStatus::StillAlive => return Ok(None),
            WaitStatus::Exited(pid, code) if pid == child => return Ok(Some(code)),
            WaitStatus::Signaled(pid, signal, _) if pid == child => return Ok(Some(128 + signal as i32)),
            _ => {}
        }
    }
}
