//! A netlink socket for requests, one at a time.

use std::os::fd::{AsRawFd, OwnedFd};

use nix::{
    errno::Errno,
    sys::{
        socket::{
            AddressFamily, MsgFlags, NetlinkAddr, SockFlag, SockProtocol, SockType, bind, getsockname, recv,
            send, setsockopt, socket,
            sockopt::{ReceiveTimeout, SndBufForce},
        },
        time::{TimeVal, TimeValLike},
    },
};

use super::{Messages, NetlinkError, received::parse_messages};

/// The most that the kernel writes at once where it lists something.
const BUFFER: usize = 32 << 10;
/// The bytes that a socket sends at once without a larger send buffer.
const SMALL: usize = 64 << 10;
/// The receive timeout, for the case of a lost answer.
const RECEIVE_TIMEOUT_SECONDS: i64 = 10;
/// How often an inconsistent dump is repeated.
const ATTEMPTS: usize = 10;

mod options {
    //! Socket options: extended error messages, acknowledgements without a copy of the request, and multicast events.
    use nix::{setsockopt_impl, sockopt_impl};

    sockopt_impl!(ExtAck, SetOnly, libc::SOL_NETLINK, libc::NETLINK_EXT_ACK, bool);
    sockopt_impl!(
        Join,
        SetOnly,
        libc::SOL_NETLINK,
        libc::NETLINK_ADD_MEMBERSHIP,
        u32
    );
    sockopt_impl!(Short, SetOnly, libc::SOL_NETLINK, libc::NETLINK_CAP_ACK, bool);
}

/// A netlink socket. It belongs to the network namespace in which it was opened.
pub(crate) struct Socket {
    file: OwnedFd,
    next: u32,
}

impl Socket {
    pub(crate) fn open(protocol: SockProtocol) -> Result<Self, NetlinkError> {
        let file = socket(
            AddressFamily::Netlink,
            SockType::Raw,
            SockFlag::SOCK_CLOEXEC,
            protocol,
        )?;
        // Gives the socket its number.
        bind(file.as_raw_fd(), &NetlinkAddr::new(0, 0))?;
        setsockopt(&file, options::ExtAck, &true)?;
        setsockopt(&file, options::Short, &true)?;
        setsockopt(&file, ReceiveTimeout, &TimeVal::seconds(RECEIVE_TIMEOUT_SECONDS))?;
        Ok(Self { file, next: 1 })
    }

    /// Has the kernel send the events of a group to the socket.
    pub(crate) fn join(&self, group: u32) -> Result<(), NetlinkError> {
        Ok(setsockopt(&self.file, options::Join, &group)?)
    }

    pub(crate) fn into_file(self) -> OwnedFd {
        self.file
    }

    /// The netlink port, which identifies the sender of a change in events.
    pub(crate) fn port(&self) -> Result<u32, NetlinkError> {
        Ok(getsockname::<NetlinkAddr>(self.file.as_raw_fd())?.pid())
    }

    /// Sends messages and waits for all acknowledgements. Returns the first error; later messages are executed nevertheless.
    pub(crate) fn execute(&mut self, messages: Messages) -> Result<(), NetlinkError> {
        if messages.is_empty() {
            return Ok(());
        }
        self.exchange(messages, |_| {}).map(|_| ())
    }

    /// Sends a query, and returns the parsed answers.
    pub(crate) fn request<T>(
        &mut self,
        query: impl Fn() -> Messages,
        read: impl Fn(&[u8]) -> Option<T>,
    ) -> Result<Vec<T>, NetlinkError> {
        let mut found = Vec::new();
        for _ in 0..ATTEMPTS {
            found.clear();
            if self.exchange(query(), |body| found.extend(read(body)))? {
                break;
            }
        }
        Ok(found)
    }

    /// Returns false if the dump was interrupted by a change, and is inconsistent.
    fn exchange(
        &mut self,
        mut messages: Messages,
        mut data: impl FnMut(&[u8]),
    ) -> Result<bool, NetlinkError> {
        let first = self.next;
        let last = messages.seal(first);
        self.next = last + 1;
        self.send(messages.as_bytes())?;
        let mut buffer = vec![0; BUFFER];
        let mut consistent = true;
        let mut error = None;
        loop {
            let length = uninterrupted(|| recv(self.file.as_raw_fd(), &mut buffer, MsgFlags::empty()))?;
            // Others belong to a request before, of which only the first refusal was read.
            let parse_messages =
                parse_messages(&buffer[..length]).filter(|answer| (first..=last).contains(&answer.number));
            for answer in parse_messages {
                consistent &= !answer.is_inconsistent();
                match answer.end() {
                    None => data(answer.body),
                    // A batch that is refused as a whole has no other answer than one to its first message.
                    Some(end) if answer.number == last || (answer.number == first && end.is_err()) => {
                        return error.map_or(end, Err).map(|()| consistent);
                    }
                    Some(end) => error = error.or(end.err()),
                }
            }
        }
    }

    fn send(&self, bytes: &[u8]) -> Result<(), NetlinkError> {
        if bytes.len() > SMALL {
            setsockopt(&self.file, SndBufForce, &bytes.len())?;
        }
        uninterrupted(|| send(self.file.as_raw_fd(), bytes, MsgFlags::empty()))?;
        Ok(())
    }
}

fn uninterrupted<T>(mut call: impl FnMut() -> nix::Result<T>) -> nix::Result<T> {
    loop {
        match call() {
            Err(Errno::EINTR) => {}
            result => return result,
        }
    }
}
