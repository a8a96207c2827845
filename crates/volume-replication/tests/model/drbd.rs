//! Two DRBD 8.4 devices with protocol C and `fencing resource-and-stonith`, reduced to which of them has every acknowledged write.

use skep_api::CopyDisk;
use skep_volume_replication::{Action, Device, Link};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Pair {
    pub(crate) sides: [Side; 2],
    /// True while a connection stands. Each side notices its end at a time of its own.
    pub(crate) is_connected: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Side {
    pub(crate) device: Option<Device>,
    pub(crate) has_all_writes: bool,
    /// The last write is only in the disk's cache.
    pub(crate) is_unflushed: bool,
    is_inconsistent: bool,
    /// This side has begun a new generation of the data, by writing alone.
    is_ahead: bool,
    /// This side was primary when the connection ended, and may have writes that the peer has not.
    is_dirty: bool,
    discards: bool,
}

impl Pair {
    /// Side 0 is primary, and both are in step.
    pub(crate) fn synced() -> Self {
        let mut pair = Self::default();
        for (index, side) in pair.sides.iter_mut().enumerate() {
            side.has_all_writes = true;
            side.device = Some(Device {
                is_primary: index == 0,
                disk: CopyDisk::UpToDate,
                ..Device::default()
            });
        }
        pair.is_connected = true;
        pair.exchange_states();
        pair
    }

    /// True if a write on this side would be acknowledged. Agents mount no inconsistent disk.
    pub(crate) fn can_write(&self, index: usize) -> bool {
        self.sides[index].device.is_some_and(|device| {
            device.is_primary
                && device.disk == CopyDisk::UpToDate
                && !device.is_frozen
                && (self.is_connected || !device.link.is_up())
        })
    }

    pub(crate) fn write(&mut self, index: usize) {
        let peer = &mut self.sides[1 - index];
        peer.has_all_writes &= self.is_connected;
        peer.is_unflushed = peer.has_all_writes;
    }

    pub(crate) fn cut_power(&mut self, index: usize) {
        let side = &mut self.sides[index];
        side.is_dirty |= side.device.take().is_some_and(|device| device.is_primary);
        side.has_all_writes &= !std::mem::take(&mut side.is_unflushed);
        self.is_connected = false;
    }

    /// A side learns that the connection has ended.
    pub(crate) fn notice(&mut self, index: usize) {
        if !self.is_connected && self.sides[index].device.is_some_and(|device| device.link.is_up()) {
            self.sides[index].lose_peer(Link::Waiting);
        }
    }

    /// Two waiting sides meet, and compare their generations.
    pub(crate) fn handshake(&mut self) {
        let [Some(a), Some(b)] = self.sides.each_ref().map(|side| side.device) else {
            return;
        };
        if a.link != Link::Waiting || b.link != Link::Waiting {
            return;
        }
        let devices = [a, b];
        let sides = &self.sides;
        let rank = |index: usize| {
            let side = &sides[index];
            let has_diverged = sides.iter().all(|side| side.is_ahead);
            let is_dirty = side.is_dirty && !has_diverged;
            (
                !side.is_inconsistent,
                side.is_ahead && !(has_diverged && side.discards),
                !has_diverged && devices[index].is_primary,
                is_dirty,
            )
        };
        let source = usize::from(rank(1) > rank(0));
        let is_split = sides.iter().all(|side| side.is_ahead) && rank(0) == rank(1);
        if is_split || devices[1 - source].is_primary || sides[source].is_inconsistent {
            return self.sides.iter_mut().for_each(|side| side.set_link(Link::Off));
        }
        let differs = |side: &Side| side.is_ahead || side.is_dirty || side.is_inconsistent;
        if sides.iter().any(differs) {
            let target = &mut self.sides[1 - source];
            (target.is_inconsistent, target.has_all_writes) = (true, false);
        }
        self.is_connected = true;
        self.exchange_states();
    }

    pub(crate) fn end_resync(&mut self) {
        if !self.is_connected || self.sides.iter().all(|side| !side.is_inconsistent) {
            return;
        }
        let has_all_writes = self.sides.iter().any(|side| side.has_all_writes);
        for side in &mut self.sides {
            *side = Side {
                device: side.device,
                has_all_writes,
                ..Side::default()
            };
        }
        self.exchange_states();
    }

    /// Carries out an agent's command, or refuses it as the kernel would.
    pub(crate) fn run(&mut self, index: usize, action: Action) {
        let is_peer_primary = self.sides[1 - index].device.is_some_and(|peer| peer.is_primary);
        let side = &mut self.sides[index];
        let Some(device) = &mut side.device else {
            if matches!(action, Action::Create | Action::Erase) {
                *side = Side {
                    is_inconsistent: true,
                    ..Side::default()
                };
            }
            let disk = match side.is_inconsistent {
                true => CopyDisk::Inconsistent,
                false => CopyDisk::Consistent,
            };
            side.device = (action == Action::Up).then(|| Device {
                disk,
                ..Device::default()
            });
            return;
        };
        match action {
            Action::Connect { discard } if device.link == Link::Off => {
                (device.link, side.discards) = (Link::Waiting, discard);
            }
            Action::Disconnect => {
                side.lose_peer(Link::Off);
                self.is_connected = false;
            }
            Action::Promote { alone: true } if device.link == Link::Off && !side.is_inconsistent => {
                (device.is_primary, device.disk, side.is_ahead) = (true, CopyDisk::UpToDate, true);
                side.is_unflushed = false;
            }
            Action::Promote { alone: false } if self.is_connected && !is_peer_primary => {
                (device.is_primary, side.is_unflushed) = (true, false);
            }
            Action::Resume if device.is_frozen => (device.is_frozen, side.is_ahead) = (false, true),
            // The peer has carried out the last flush when it learns of this.
            Action::Demote if !device.is_frozen => {
                side.is_dirty |= std::mem::take(&mut device.is_primary) && !self.is_connected;
                self.sides[1 - index].is_unflushed &= !self.is_connected;
            }
            Action::Abandon | Action::Down => {
                side.is_unflushed = false;
                self.cut_power(index);
            }
            _ => {}
        }
        if self.is_connected {
            self.exchange_states();
        }
    }

    fn exchange_states(&mut self) {
        let is_synced = self.sides.iter().all(|side| !side.is_inconsistent);
        let roles = self
            .sides
            .each_ref()
            .map(|side| side.device.is_some_and(|device| device.is_primary));
        for (index, side) in self.sides.iter_mut().enumerate() {
            side.discards = false;
            side.device = Some(Device {
                is_primary: roles[index],
                disk: match side.is_inconsistent {
                    true => CopyDisk::Inconsistent,
                    false => CopyDisk::UpToDate,
                },
                link: Link::Up {
                    is_synced,
                    is_peer_primary: roles[1 - index],
                },
                is_frozen: false,
            });
        }
    }
}

impl Side {
    /// A primary freezes, unless it knows that its peer was behind.
    fn lose_peer(&mut self, link: Link) {
        if let Some(device) = &mut self.device
            && device.is_primary
            && device.link.is_up()
        {
            device.is_frozen = device.link.is_synced();
            self.is_ahead |= !device.is_frozen;
            self.is_dirty = true;
        }
        self.set_link(link);
    }

    fn set_link(&mut self, link: Link) {
        self.device.iter_mut().for_each(|device| device.link = link);
    }
}
