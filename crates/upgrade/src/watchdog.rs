//! Has systemd restart a daemon whose runtime hangs.
//!
//! The daemon arms the watchdog itself (`WATCHDOG_USEC=` of sd_notify(3)), and it is disarmed before the process becomes another
//! program. With `WatchdogSec` in the unit, systemd would kill a release without this module once a minute.

use std::{
    env,
    ffi::{OsStr, OsString},
    io,
    os::{
        linux::net::SocketAddrExt,
        unix::{
            ffi::OsStrExt,
            net::{SocketAddr, UnixDatagram},
            process::parent_id,
        },
    },
    process,
    time::Duration,
};

/// Names systemd's socket to a supervised daemon, which does not get `NOTIFY_SOCKET`.
pub(crate) const SUPERVISED_SOCKET: &str = "SKEP_WATCHDOG_SOCKET";

/// Unless the unit has `WatchdogSec`.
const TIMEOUT: Duration = Duration::from_secs(60);
const PINGS_PER_TIMEOUT: u32 = 6;

/// systemd's queue may be full.
const SEND_TIMEOUT: Duration = Duration::from_secs(1);

/// Arms the watchdog and feeds it from the current runtime, if the daemon is a service of systemd.
pub fn start_watchdog(is_supervised: bool) {
    let socket = if is_supervised {
        env::var_os(SUPERVISED_SOCKET)
    } else {
        own_socket()
    };
    let Some(socket) = socket else { return };
    let stated = env::var("WATCHDOG_USEC")
        .ok()
        .and_then(|micros| micros.parse().ok());
    let timeout = stated
        .filter(|micros| *micros > 0)
        .map_or(TIMEOUT, Duration::from_micros);
    notify(&socket, &format!("WATCHDOG_USEC={}", timeout.as_micros()));
    tokio::spawn(feed(socket, timeout / PINGS_PER_TIMEOUT));
}

/// Sends a message of sd_notify(3) to a path, or to an abstract socket if it begins with `@`.
///
/// # Errors
/// If nobody takes it within a second.
pub fn sd_notify(socket: &OsStr, message: &str) -> io::Result<()> {
    let address = match socket.as_bytes().strip_prefix(b"@") {
        Some(name) => SocketAddr::from_abstract_name(name)?,
        None => SocketAddr::from_pathname(socket)?,
    };
    let sender = UnixDatagram::unbound()?;
    sender.set_write_timeout(Some(SEND_TIMEOUT))?;
    sender.send_to_addr(message.as_bytes(), &address).map(drop)
}

/// The next program of this process may know no watchdog.
pub(crate) fn disarm() {
    if let Some(socket) = own_socket() {
        notify(&socket, "WATCHDOG_USEC=0");
    }
}

/// systemd's socket, if this is the main process of its service. One that has only inherited the variable must not arm the
/// watchdog of somebody else's service.
pub(crate) fn own_socket() -> Option<OsString> {
    // systemd names the process since version 248.
    let is_main =
        env::var("SYSTEMD_EXEC_PID").map_or(parent_id() == 1, |pid| pid == process::id().to_string());
    env::var_os("NOTIFY_SOCKET").filter(|_| is_main)
}

/// Each ping needs the timer, a worker and a thread of the blocking pool.
async fn feed(socket: OsString, every: Duration) {
    loop {
        tokio::time::sleep(every).await;
        let socket = socket.clone();
        drop(tokio::task::spawn_blocking(move || notify(&socket, "WATCHDOG=1")).await);
    }
}

fn notify(socket: &OsStr, message: &str) {
    if let Err(error) = sd_notify(socket, message) {
        tracing::warn!(%error, "cannot tell systemd {message}");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_running_runtime_pings_at_each_interval() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("notify");
        let systemd = UnixDatagram::bind(&path).unwrap();
        systemd.set_nonblocking(true).unwrap();
        tokio::spawn(feed(path.into(), Duration::from_secs(10)));
        tokio::time::sleep(Duration::from_secs(35)).await;
        let mut buffer = [0; 32];
        let pings = std::iter::from_fn(|| systemd.recv(&mut buffer).ok()).count();
        assert_eq!((pings, &buffer[..10]), (3, &b"WATCHDOG=1"[..]));
    }
}
