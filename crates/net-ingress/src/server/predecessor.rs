//! Ends a predecessor that hangs: it would keep its ports for good, and no agent watches it.

use std::{io, time::Duration};

use rustix::process::{Pid, PidfdFlags, Signal, getpid, pidfd_open, pidfd_send_signal};
use tokio::{
    net::{UnixStream, unix::pipe::Receiver},
    time::timeout,
};

const EXIT_TIMEOUT: Duration = Duration::from_secs(3);

/// Kills the process that listens at the other end of `stream`, and waits until it has closed its sockets.
///
/// # Errors
/// If that process is this one or in another PID namespace, or does not end.
pub async fn kill_predecessor(stream: &UnixStream) -> io::Result<()> {
    // The kernel records the process that has called `listen`, whether or not it accepts the connection.
    let pid = stream.peer_cred()?.pid().and_then(Pid::from_raw);
    let pid = pid
        .filter(|pid| *pid != getpid())
        .ok_or(io::ErrorKind::NotFound)?;
    let process = pidfd_open(pid, PidfdFlags::empty())?;
    pidfd_send_signal(&process, Signal::KILL)?;
    // The descriptor becomes readable when the process has ended. Tokio has no type for it, and waits for a pipe alike.
    let exit = Receiver::from_owned_fd_unchecked(process)?;
    timeout(EXIT_TIMEOUT, exit.readable()).await?
}
