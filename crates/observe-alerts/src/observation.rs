//! A container's processes and sockets, as `/proc` shows them.

use std::{
    collections::BTreeSet,
    net::{IpAddr, SocketAddr},
};

/// A process in the container's cgroup or mount namespace.
#[derive(Clone, Debug, Default)]
pub struct Process {
    /// The path of its executable in the container.
    pub program: String,
    /// The kernel's `comm`, which distinguishes the applets of BusyBox.
    pub name: String,
    /// True if the executable was changed after the container's start.
    pub is_written: bool,
    /// True if it is outside the container's cgroup.
    pub outside_cgroup: bool,
    /// True if it is in the node's mount namespace.
    pub in_node_mounts: bool,
    /// The inodes of its sockets.
    pub sockets: BTreeSet<u64>,
    /// The inode of its standard input, if that is a socket.
    pub input: Option<u64>,
}

/// A socket in the container's network namespace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Socket {
    /// Its own end.
    pub local: SocketAddr,
    /// The peer; unspecified unless it is connected.
    pub remote: SocketAddr,
    /// The state, as far as the rules need it.
    pub state: SocketState,
    /// 0 for a closed connection that the kernel still remembers.
    pub inode: u64,
}

/// The state of a socket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SocketState {
    /// A TCP listener.
    Listening,
    /// Connecting, connected or closing.
    Connected,
}

impl Socket {
    /// Parses a line of `/proc/net/{tcp,udp}{,6}`; `None` for the header and for unconnected UDP sockets.
    pub fn parse(line: &str) -> Option<Self> {
        let mut fields = line.split_whitespace().skip(1);
        Some(Self {
            local: address(fields.next()?)?,
            remote: address(fields.next()?)?,
            state: match fields.next()? {
                "07" => return None,
                "0A" => SocketState::Listening,
                _ => SocketState::Connected,
            },
            inode: fields.nth(5)?.parse().ok()?,
        })
    }
}

/// The kernel prints an address as 32-bit words in the machine's byte order.
fn address(text: &str) -> Option<SocketAddr> {
    let (words, port) = text.split_once(':')?;
    let mut bytes = Vec::new();
    for start in (0..words.len()).step_by(8) {
        bytes.extend(
            u32::from_str_radix(words.get(start..start + 8)?, 16)
                .ok()?
                .to_ne_bytes(),
        );
    }
    let ip = match <[u8; 4]>::try_from(bytes) {
        Ok(v4) => IpAddr::from(v4),
        Err(bytes) => IpAddr::from(<[u8; 16]>::try_from(bytes).ok()?),
    };
    Some(SocketAddr::new(
        ip.to_canonical(),
        u16::from_str_radix(port, 16).ok()?,
    ))
}
