//! Errors returned by the kernel.

use std::io;

use nix::errno::Errno;

use super::attribute::{find, text};

/// Where the kernel's own words begin: after the code and the header of the refused message.
const WORDS: usize = 20;
const MESSAGE: u16 = 1;

/// An error returned by the kernel.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}{}{reason}", errno.desc(), if reason.is_empty() { "" } else { ": " })]
pub(crate) struct Refusal {
    pub(crate) errno: Errno,
    /// The extended error message of the kernel; often empty.
    reason: String,
}

impl Refusal {
    pub(super) fn parse(code: i32, body: &[u8]) -> Self {
        let words = body.get(WORDS..).and_then(|words| find(words, MESSAGE));
        Self {
            errno: Errno::from_raw(code),
            reason: words.map(text).unwrap_or_default(),
        }
    }
}

impl From<Errno> for Refusal {
    fn from(errno: Errno) -> Self {
        Self {
            errno,
            reason: String::new(),
        }
    }
}

impl From<Refusal> for io::Error {
    fn from(refusal: Refusal) -> Self {
        Self::new(Self::from(refusal.errno).kind(), refusal)
    }
}
