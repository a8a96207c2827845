//! Netlink sockets for events.

use std::{
    io,
    os::fd::{AsRawFd, OwnedFd},
};

use nix::sys::socket::{MsgFlags, SockProtocol, recv, setsockopt, sockopt::RcvBufForce};
use tokio::io::{Interest, unix::AsyncFd};

use crate::netlink::{
    KernelMessage, Messages, NetlinkError, Socket, filter_header, filter_kind, parse_messages,
};

/// Longer than any event.
const BUFFER: usize = 16 << 10;
/// Events that may wait, in bytes: one change of the rules can cause thousands.
const WAITING: usize = 8 << 20;

/// A netlink socket that receives events.
pub(super) struct Events {
    socket: AsyncFd<OwnedFd>,
    buffer: Vec<u8>,
}

impl Events {
    /// Subscribes to multicast groups.
    pub(super) fn listen(protocol: SockProtocol, groups: &[u32]) -> io::Result<Self> {
        let socket = Socket::open(protocol)?;
        for group in groups {
            socket.join(*group)?;
        }
        Self::new(socket)
    }

    /// Subscribes to logged packets of an NFLOG group.
    pub(super) fn logged(group: u16) -> io::Result<Self> {
        const CONFIGURE: u16 = filter_kind(super::log::LOG, 1);
        const COMMAND: u16 = 1;
        const MODE: u16 = 2;
        const BEGIN: u8 = 1;
        const COPY_PACKETS: u8 = 2;
        /// The longest header, and the ports after it.
        const BYTES: u8 = 64;
        let mut socket = Socket::open(SockProtocol::NetlinkNetFilter)?;
        let begin = Messages::one(CONFIGURE, 0, &filter_header(0, group), |attributes| {
            attributes.put(COMMAND, &[BEGIN]);
            attributes.put(MODE, &[0, 0, 0, BYTES, COPY_PACKETS, 0]);
        });
        socket.execute(begin)?;
        Self::new(socket)
    }

    fn new(socket: Socket) -> io::Result<Self> {
        let file = socket.into_file();
        setsockopt(&file, RcvBufForce, &WAITING).map_err(NetlinkError::from)?;
        #[expect(unsafe_code, reason = "tokio has no safe way for sockets of this kind")]
        // SAFETY: the value owns its socket, and nothing closes or replaces it before that is dropped.
        let socket = unsafe { AsyncFd::register_with_interest(file, Interest::READABLE)? };
        let buffer = vec![0; BUFFER];
        Ok(Self { socket, buffer })
    }

    /// Waits for events; `None` where some were lost.
    pub(super) async fn next(&mut self, mut each: impl FnMut(Option<&KernelMessage<'_>>)) -> io::Result<()> {
        loop {
            let mut ready = self.socket.readable().await?;
            let buffer = &mut self.buffer;
            let read = ready.try_io(|socket| Ok(recv(socket.as_raw_fd(), buffer, MsgFlags::MSG_DONTWAIT)?));
            match read {
                Ok(Ok(length)) => {
                    parse_messages(&self.buffer[..length]).for_each(|event| each(Some(&event)));
                    return Ok(());
                }
                Ok(Err(error)) if error.raw_os_error() == Some(libc::ENOBUFS) => {
                    each(None);
                    return Ok(());
                }
                Ok(Err(error)) => return Err(error),
                Err(_not_ready) => {}
            }
        }
    }
}
