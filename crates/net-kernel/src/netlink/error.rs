//! Errors returned by the kernel.

use std::io;

use nix::errno::Errno;

use super::attribute::{find, text};

/// The offset of the extended error message: after the code and the header of the refused message.
const EXT_ACK_OFFSET: usize = 20;
const MESSAGE: u16 = 1;

/// An error returned by the kernel.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}{}{reason}", errno.desc(), if reason.is_empty() { "" } else { ": " })]
pub(crate) struct NetlinkError {
    pub(crate) errno: Errno,
    /// The extended error message of the kernel; often empty.
    reason: String,
}

impl NetlinkError {
    pub(super) fn parse(code: i32, body: &[u8]) -> Self {
        let ext_ack = body
            .get(EXT_ACK_OFFSET..)
            .and_then(|ext_ack| find(ext_ack, MESSAGE));
        Self {
            errno: Errno::from_raw(code),
            reason: ext_ack.map_or_default(text),
        }
    }
}

impl From<Errno> for NetlinkError {
    fn from(errno: Errno) -> Self {
        Self {
            errno,
            reason: String::new(),
        }
    }
}

impl From<NetlinkError> for io::Error {
    fn from(error: NetlinkError) -> Self {
        Self::new(Self::from(error.errno).kind(), error)
    }
}
