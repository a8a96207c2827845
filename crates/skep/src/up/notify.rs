//! Notifies systemd of the service's state (`Type=notify`).

use std::time::Duration;

use skep_upgrade::sd_notify as send;

/// The service is ready.
pub(crate) fn ready() {
    sd_notify("READY=1\nSTATUS=");
}

/// The service waits for its passphrase, for an unlimited time: that counts as started.
pub(crate) fn locked() {
    sd_notify("READY=1\nSTATUS=waits for `skep server unlock`");
}

/// The service is stopping.
pub(crate) fn stopping() {
    sd_notify("STOPPING=1");
}

/// The service needs this long to stop, whatever its unit's `TimeoutStopSec` is.
pub(crate) fn stopping_within(time: Duration) {
    sd_notify(&format!("STOPPING=1\nEXTEND_TIMEOUT_USEC={}", time.as_micros()));
}

fn sd_notify(message: &str) {
    let Some(socket) = std::env::var_os("NOTIFY_SOCKET") else {
        return;
    };
    if let Err(error) = send(&socket, message) {
        tracing::warn!(%error, "cannot tell systemd {message}");
    }
}

#[cfg(test)]
mod tests {
    use std::{
        ffi::OsStr,
        os::{
            linux::net::SocketAddrExt,
            unix::net::{SocketAddr, UnixDatagram},
        },
    };

    use super::*;

    #[test]
    fn systemd_is_notified_on_its_socket() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("notify");
        let socket = UnixDatagram::bind(&path).unwrap();
        send(path.as_os_str(), "READY=1").unwrap();
        let mut buffer = [0; 32];
        let count = socket.recv(&mut buffer).unwrap();
        assert_eq!(&buffer[..count], b"READY=1");
    }

    #[test]
    fn names_that_are_no_paths_work_as_well() {
        let name = format!("skep-notify-test-{}", std::process::id());
        let address = SocketAddr::from_abstract_name(name.as_bytes()).unwrap();
        let socket = UnixDatagram::bind_addr(&address).unwrap();
        send(OsStr::new(&format!("@{name}")), "STOPPING=1").unwrap();
        let mut buffer = [0; 32];
        let count = socket.recv(&mut buffer).unwrap();
        assert_eq!(&buffer[..count], b"STOPPING=1");
    }
}
