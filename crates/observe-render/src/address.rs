//! Addresses with ports, as kubectl writes them.

use std::fmt::Display;

/// An IPv6 address gets brackets: the port would read as its last group.
pub(crate) fn with_port(address: &str, port: impl Display) -> String {
    if address.contains(':') {
        format!("[{address}]:{port}")
    } else {
        format!("{address}:{port}")
    }
}
