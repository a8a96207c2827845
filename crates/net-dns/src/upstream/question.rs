//! Forwarded questions, which are the keys of the cache.

use crate::wire::{CLASS_IN, Query, UDP_SIZE, flags, read_name, write_name};

/// A question, the same for all clients that ask it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Question {
    /// The name in lower case, the type and the class.
    bytes: Vec<u8>,
    /// The DNSSEC flags AD and CD, as in the fourth byte of a message.
    checking: u8,
    /// The EDNS flag DO.
    dnssec: bool,
}

impl Question {
    /// The question of a client's query.
    pub(crate) fn of(query: &Query<'_>) -> Self {
        let mut bytes = query.question().to_vec();
        let name = bytes.len() - 4;
        bytes[..name].make_ascii_lowercase();
        Self {
            bytes,
            checking: query.checking(),
            dnssec: query.dnssec(),
        }
    }

    /// A question for a name; `None` if the name is too long.
    pub(crate) fn about(name: &str, record_type: u16) -> Option<Self> {
        let mut bytes = Vec::new();
        write_name(&mut bytes, &name.to_ascii_lowercase())?;
        bytes.extend_from_slice(&record_type.to_be_bytes());
        bytes.extend_from_slice(&CLASS_IN.to_be_bytes());
        Some(Self {
            bytes,
            checking: 0,
            dnssec: false,
        })
    }

    pub(crate) fn name(&self) -> String {
        read_name(&self.bytes, 0).unwrap_or_default()
    }

    /// Bytes of memory.
    pub(super) fn len(&self) -> usize {
        self.bytes.len()
    }

    /// A query with a random id.
    pub(super) fn message(&self, edns: bool) -> Vec<u8> {
        let [first, second] = rand::random::<u16>().to_be_bytes();
        let mut message = vec![first, second, flags::RECURSION_DESIRED, self.checking];
        message.extend_from_slice(&[0, 1, 0, 0, 0, 0, 0, u8::from(edns)]);
        message.extend_from_slice(&self.bytes);
        if edns {
            let [high, low] = UDP_SIZE.to_be_bytes();
            let dnssec = if self.dnssec { 0x80 } else { 0 };
            message.extend_from_slice(&[0, 0, 41, high, low, 0, 0, dnssec, 0, 0, 0]);
        }
        message
    }
}
