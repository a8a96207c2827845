//! Ends a predecessor that hangs: it would keep its ports for good, and no agent watches it.

use std::{io, time::Duration};

use rustix::process::{Pid, PidfdFlags, Signal, getpid, pidfd_open, pidfd_send_signal};
use tokio::{
    io::{Interest, unix::AsyncFd},
    net::UnixStream,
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
    let process = AsyncFd::with_interest(pidfd_open(pid, PidfdFlags::empty())?, Interest::READABLE)?;
    pidfd_send_signal(&process, Signal::KILL)?;
    timeout(EXIT_TIMEOUT, process.readable()).await?.map(drop)
}
