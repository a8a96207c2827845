//! Messages to the kernel.

const ACK: u16 = 0x4;
pub(crate) const APPEND: u16 = 0x800;
pub(crate) const REPLACE: u16 = 0x100;
pub(crate) const EXCLUSIVE: u16 = 0x200;
pub(crate) const DUMP: u16 = 0x300;
pub(crate) const CREATE: u16 = 0x400;
const REQUEST: u16 = 0x1;
const NESTED: u16 = 0x8000;

/// The length of a message's header.
pub(super) const HEADER: usize = 16;

/// Messages that are sent together.
#[derive(Default)]
pub(crate) struct Messages {
    bytes: Vec<u8>,
    /// Where the last one begins.
    last: usize,
}

impl Messages {
    /// Adds a message. Its fixed part has a length that is a multiple of four.
    pub(crate) fn add(
        &mut self,
        kind: u16,
        flags: u16,
        fixed: &[u8],
        fill: impl FnOnce(&mut Attributes<'_>),
    ) {
        self.last = self.bytes.len();
        self.bytes.extend_from_slice(&[0; HEADER]);
        self.bytes.extend_from_slice(fixed);
        fill(&mut Attributes(&mut self.bytes));
        let length = (self.bytes.len() - self.last) as u32;
        self.set(0, &length.to_ne_bytes());
        self.set(4, &kind.to_ne_bytes());
        self.set(6, &(flags | REQUEST).to_ne_bytes());
    }

    /// Ends a batch with a message that the kernel does not answer.
    pub(crate) fn end(&mut self, kind: u16, fixed: &[u8]) {
        let last = self.last;
        self.add(kind, 0, fixed, |_| {});
        self.last = last;
    }

    /// One message.
    pub(crate) fn one(kind: u16, flags: u16, fixed: &[u8], fill: impl FnOnce(&mut Attributes<'_>)) -> Self {
        let mut messages = Self::default();
        messages.add(kind, flags, fixed, fill);
        messages
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    /// Numbers the messages from this one on, and has the kernel answer the last one. Returns that one's number.
    pub(super) fn seal(&mut self, first: u32) -> u32 {
        let flags = u16::from_ne_bytes([self.bytes[self.last + 6], self.bytes[self.last + 7]]);
        if flags & DUMP != DUMP {
            self.set(6, &(flags | ACK).to_ne_bytes());
        }
        let mut at = 0;
        let mut number = first;
        loop {
            self.bytes[at + 8..at + 12].copy_from_slice(&number.to_ne_bytes());
            if at == self.last {
                return number;
            }
            let length: [u8; 4] = self.bytes[at..at + 4].try_into().expect("four bytes");
            at += u32::from_ne_bytes(length) as usize;
            number += 1;
        }
    }

    pub(super) fn as_bytes(&self) -> &[u8] {
        &self.bytes
    }

    fn set(&mut self, at: usize, value: &[u8]) {
        let at = self.last + at;
        self.bytes[at..at + value.len()].copy_from_slice(value);
    }
}

/// The attributes of a message, or of an attribute.
pub(crate) struct Attributes<'a>(&'a mut Vec<u8>);

impl Attributes<'_> {
    pub(crate) fn put(&mut self, kind: u16, value: &[u8]) {
        self.with(kind, |bytes| bytes.extend_from_slice(value));
    }

    /// A number in the machine's own order of bytes.
    pub(crate) fn number(&mut self, kind: u16, value: u32) {
        self.put(kind, &value.to_ne_bytes());
    }

    /// A number with its highest byte first.
    pub(crate) fn big(&mut self, kind: u16, value: u32) {
        self.put(kind, &value.to_be_bytes());
    }

    pub(crate) fn text(&mut self, kind: u16, value: &str) {
        self.with(kind, |bytes| {
            bytes.extend_from_slice(value.as_bytes());
            bytes.push(0);
        });
    }

    /// An attribute that has attributes.
    pub(crate) fn nest(&mut self, kind: u16, fill: impl FnOnce(&mut Attributes<'_>)) {
        self.with(kind | NESTED, |bytes| fill(&mut Attributes(bytes)));
    }

    /// An attribute that has a fixed part and attributes, as a message does.
    pub(crate) fn nest_after(&mut self, kind: u16, fixed: &[u8], fill: impl FnOnce(&mut Attributes<'_>)) {
        self.with(kind | NESTED, |bytes| {
            bytes.extend_from_slice(fixed);
            fill(&mut Attributes(bytes));
        });
    }

    fn with(&mut self, kind: u16, fill: impl FnOnce(&mut Vec<u8>)) {
        let start = self.0.len();
        self.0.extend_from_slice(&[0; 4]);
        fill(self.0);
        let length = u16::try_from(self.0.len() - start).expect("an attribute is shorter than 64 KiB");
        self.0[start..start + 2].copy_from_slice(&length.to_ne_bytes());
        self.0[start + 2..start + 4].copy_from_slice(&kind.to_ne_bytes());
        self.0.resize(self.0.len().next_multiple_of(4), 0);
    }
}
