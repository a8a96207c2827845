//! Waits for the kernel's and udev's notices of device files. Their content is not trusted: they only cause a scan.

use std::{io, os::fd::AsRawFd, time::Duration};

use nix::{
    errno::Errno,
    sys::socket::{
        AddressFamily, MsgFlags, NetlinkAddr, SockFlag, SockProtocol, SockType, bind, recv, socket,
    },
};
use tokio::{io::Interest, net::UnixDatagram};

/// The multicast groups of the kernel, and of udev, which reports once it has created a device's links.
const GROUPS: u32 = 0b11;

/// The files of one device appear one after the other.
const DEBOUNCE: Duration = Duration::from_millis(50);

/// A netlink socket; tokio's type only waits until it is readable.
pub(super) struct Uevents(UnixDatagram);

impl Uevents {
    pub(super) fn open() -> io::Result<Self> {
        let flags = SockFlag::SOCK_CLOEXEC | SockFlag::SOCK_NONBLOCK;
        let socket = socket(
            AddressFamily::Netlink,
            SockType::Datagram,
            flags,
            SockProtocol::NetlinkKObjectUEvent,
        )?;
        bind(socket.as_raw_fd(), &NetlinkAddr::new(0, GROUPS))?;
        UnixDatagram::from_std(socket.into()).map(Self)
    }

    /// Waits until a device file may have come or gone.
    pub(super) async fn changed(&self) -> io::Result<()> {
        while !self
            .0
            .async_io(Interest::READABLE | Interest::ERROR, || receive(&self.0))
            .await?
        {}
        tokio::time::sleep(DEBOUNCE).await;
        while receive(&self.0).is_ok() {}
        Ok(())
    }
}

/// False for a notice without a device file, such as that of a pod's network interface.
fn receive(socket: &UnixDatagram) -> io::Result<bool> {
    let mut notice = [0; 8192];
    match recv(socket.as_raw_fd(), &mut notice, MsgFlags::empty()) {
        // Notices were lost.
        Err(Errno::ENOBUFS) => Ok(true),
        length => Ok(memchr::memmem::find(&notice[..length?], b"DEVNAME=").is_some()),
    }
}
