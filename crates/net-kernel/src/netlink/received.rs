//! Messages from the kernel.

use super::{NetlinkError, messages::HEADER, u32_of};

const ERROR: u16 = 2;
const DONE: u16 = 3;
const INTERRUPTED: u16 = 0x10;

/// A message from the kernel.
pub(crate) struct KernelMessage<'a> {
    pub(crate) kind: u16,
    flags: u16,
    /// The sequence number of the request.
    pub(crate) number: u32,
    /// The socket whose message it answers or was caused by.
    pub(crate) port: u32,
    /// The fixed part and the attributes.
    pub(crate) body: &'a [u8],
}

impl KernelMessage<'_> {
    /// The result of the request, if this message ends it; `None` for data.
    pub(super) fn end(&self) -> Option<Result<(), NetlinkError>> {
        if self.kind != ERROR && self.kind != DONE {
            return None;
        }
        match i32::from_ne_bytes(self.body.first_chunk().copied().unwrap_or_default()) {
            0 => Some(Ok(())),
            code => Some(Err(NetlinkError::parse(-code, self.body))),
        }
    }

    /// True if the dumped objects changed during the dump.
    pub(super) fn is_inconsistent(&self) -> bool {
        self.flags & INTERRUPTED != 0
    }
}

/// The messages in the bytes read from a socket.
pub(crate) fn parse_messages(bytes: &[u8]) -> impl Iterator<Item = KernelMessage<'_>> {
    let mut rest = bytes;
    std::iter::from_fn(move || {
        let length = u32_of(rest)? as usize;
        let message = rest.get(..length).filter(|message| message.len() >= HEADER)?;
        rest = rest.get(length.next_multiple_of(4)..).unwrap_or_default();
        Some(KernelMessage {
            kind: u16::from_ne_bytes([message[4], message[5]]),
            flags: u16::from_ne_bytes([message[6], message[7]]),
            number: u32_of(&message[8..])?,
            port: u32_of(&message[12..])?,
            body: &message[HEADER..],
        })
    })
}
