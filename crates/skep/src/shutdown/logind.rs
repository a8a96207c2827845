//! logind's delay inhibitor and its signal `PrepareForShutdown`, as org.freedesktop.login1(5) describes them.

use std::{io, os::fd::OwnedFd, path::Path};

use super::{
    bus::{Bus, DAEMON},
    message::Peer,
};

const LOGIND: Peer = Peer {
    name: "org.freedesktop.login1",
    path: "/org/freedesktop/login1",
    interface: "org.freedesktop.login1.Manager",
};

/// A connection whose only broadcasts are logind's `PrepareForShutdown`.
pub(super) struct Logind(Bus);

impl Logind {
    pub(super) async fn connect(socket: &Path) -> io::Result<Self> {
        let mut bus = Bus::connect(socket).await?;
        let rule = format!(
            "type='signal',sender='{}',member='PrepareForShutdown'",
            LOGIND.name
        );
        bus.call(&DAEMON, "AddMatch", &[&rule]).await?;
        Ok(Self(bus))
    }

    /// Delays a shutdown while the descriptor is open.
    pub(super) async fn inhibit(&mut self) -> io::Result<OwnedFd> {
        let args = ["shutdown", "skep", "Stopping pods", "delay"];
        let inhibitor = self.0.call(&LOGIND, "Inhibit", &args).await?;
        inhibitor.ok_or_else(|| io::Error::other("logind has sent no inhibitor"))
    }

    /// Waits until a shutdown is announced, or is called off.
    pub(super) async fn until_shutdown_is(&mut self, announced: bool) -> io::Result<()> {
        while self.0.next_broadcast().await?.first_word != Some(u32::from(announced)) {}
        Ok(())
    }
}
