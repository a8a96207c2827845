//! The state of a DRBD device, as far as decisions depend on it.

use skep_api::CopyDisk;

/// A node's DRBD device.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Device {
    /// True if it can be mounted.
    pub is_primary: bool,
    /// The state of its own disk.
    pub disk: CopyDisk,
    /// Its connection to the other copy.
    pub link: Link,
    /// True while a primary that has lost its peer holds back all reads and writes.
    pub is_frozen: bool,
}

/// The connection between two copies.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Link {
    /// None is configured, or DRBD has refused the peer.
    #[default]
    Off,
    /// DRBD is trying to connect.
    Waiting,
    /// The two are connected.
    Up {
        /// True if both disks are up to date.
        is_synced: bool,
        /// True if the other device is primary.
        is_peer_primary: bool,
    },
}

impl Link {
    /// True if the two are connected.
    pub const fn is_up(self) -> bool {
        matches!(self, Self::Up { .. })
    }

    /// True if they are connected, and both disks are up to date.
    pub const fn is_synced(self) -> bool {
        matches!(self, Self::Up { is_synced: true, .. })
    }
}
