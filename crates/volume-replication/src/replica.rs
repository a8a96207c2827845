//! The next step of one copy, from the record as its node has last received it and from the state of its device.

use serde::{Deserialize, Serialize};
use skep_api::{CopyDisk, CopyState, Handover, VolumeCopy, VolumeReplication};

use crate::{Device, LatestRecord, Link, Request};

/// One copy of a volume, for the life of an agent's process.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Replica {
    node: String,
    /// Sent with claims, and changed with every `Synced`. A record with this token was therefore decided after each `Synced` that may
    /// still be on its way, which it has made late. That the other copy is outdated would not prove this.
    token: u64,
}

/// The state of a copy on its node. It has to be read after the last action has ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Observed {
    /// `None` while it is down.
    pub device: Option<Device>,
    /// `None` if the copy's files do not exist.
    pub stored: Option<Stored>,
    /// True if a pod has the volume.
    pub is_in_use: bool,
    /// True if the addresses of both copies are known.
    pub can_connect: bool,
    /// True if the device is configured for another peer or address than the record has.
    pub is_link_stale: bool,
    /// True if the peer has been away for long enough to have claimed the volume itself.
    pub is_peer_overdue: bool,
    /// True if the peer answers, and DRBD has ended several connections in a row with these files.
    pub is_refused: bool,
}

/// The state that a node keeps with the files of its copy.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Stored {
    /// A server that lags cannot take the node back before this.
    pub seen: LatestRecord,
    /// True if the copy has not been connected as a secondary since it was last primary. DRBD acknowledges a flush before the secondary has
    /// carried it out, so any other copy may lack the last writes after a power cut.
    pub is_flushed: bool,
}

/// A node's next step.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Step {
    /// To be written durably first; if that fails, the step ends.
    pub store: Option<Stored>,
    /// To be done to the copy.
    pub action: Option<Action>,
    /// To be sent to the arbiter.
    pub request: Option<Request>,
}

/// An operation on a copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Action {
    /// Create the files of an empty copy.
    Create,
    /// Attach the files to a new device.
    Up,
    /// Configure the connection.
    Connect {
        /// True if this copy gives way where the two have diverged.
        discard: bool,
    },
    /// Drop the connection without the peer's consent, which freezes a primary.
    Disconnect,
    /// Flush the files, and become primary.
    Promote {
        /// True without the peer. Otherwise the promotion has to fail unless the two are still connected.
        alone: bool,
    },
    /// Let a frozen primary go on.
    Resume,
    /// Become secondary; fails while the volume is mounted.
    Demote,
    /// Kill the volume's processes, fail its reads and writes, and take the device down.
    Abandon,
    /// Disconnect and remove the device.
    Down,
    /// Remove the files.
    Erase,
}

impl Replica {
    /// `token` has to be random: it distinguishes this process' claims from those of earlier ones.
    pub fn new(node: &str, token: u64) -> Self {
        Self {
            node: node.to_owned(),
            token,
        }
    }

    /// The next step; `record` is `None` if the node has not been sent the volume.
    pub fn step(&mut self, record: Option<&VolumeReplication>, observed: &Observed) -> Step {
        let step = self.decide(record, observed);
        let store = observed.stored.map(|stored| {
            let is_primary = observed.device.is_some_and(|device| device.is_primary);
            let seen = record
                .filter(|record| record.epoch > stored.seen.epoch)
                .map(|record| LatestRecord {
                    epoch: record.epoch,
                    is_primary: record.primary == self.node,
                });
            Stored {
                seen: seen.unwrap_or(stored.seen),
                is_flushed: match step.action {
                    Some(Action::Demote) => false,
                    Some(Action::Connect { .. }) => is_primary,
                    _ => is_primary || stored.is_flushed,
                },
            }
        });
        Step {
            store: store.filter(|_| store != observed.stored),
            ..step
        }
    }

    fn decide(&mut self, record: Option<&VolumeReplication>, observed: &Observed) -> Step {
        let stored = observed.stored.unwrap_or_default();
        let Some((record, own)) = record.and_then(|record| Some((record, record.copy(&self.node)?))) else {
            return act(release(observed));
        };
        if stored.seen.epoch > record.epoch {
            return request_step(Request::Recover(stored.seen));
        }
        let Some(device) = observed.device else {
            return without_device(record, own, observed);
        };
        let leads = record.primary == self.node && own.is_current();
        let is_whole = match device.disk {
            CopyDisk::UpToDate => true,
            CopyDisk::Consistent => !leads || stored.is_flushed || record.forced,
            CopyDisk::Outdated => leads && record.forced,
            CopyDisk::Diskless | CopyDisk::Inconsistent => false,
        };
        if device.is_primary && !leads {
            act(Action::Abandon)
        } else if own.state == CopyState::Retired
            || !own.is_current() && (observed.stored.is_none() || is_unusable(record, observed))
        {
            act(Action::Down)
        } else if !is_whole || observed.stored.is_none() && record.is_redundant() {
            damaged(record, own, device, observed)
        } else if !leads {
            self.follow(record, own, device, observed)
        } else if device.is_primary {
            self.lead(record, device, observed)
        } else {
            self.take_lead(record, device, observed)
        }
    }

    /// A copy that is merely `Consistent` never takes over: see [`Stored::is_flushed`].
    fn follow(
        &self,
        record: &VolumeReplication,
        own: &VolumeCopy,
        device: Device,
        observed: &Observed,
    ) -> Step {
        let is_due = record.handover == Handover::Urgent || !device.link.is_up() && observed.is_peer_overdue;
        let claims = is_due && own.is_current() && device.disk == CopyDisk::UpToDate;
        Step {
            action: connect(device, observed, !own.is_current()),
            request: claims.then(|| self.claim()),
            store: None,
        }
    }

    fn take_lead(&self, record: &VolumeReplication, device: Device, observed: &Observed) -> Step {
        let is_peer_ready = device.link
            == Link::Up {
                is_synced: true,
                is_peer_primary: false,
            };
        if is_peer_ready && !observed.is_link_stale {
            match record.handover {
                Handover::Planned => request_step(Request::Yield),
                _ => act(Action::Promote { alone: false }),
            }
        } else if !self.is_granted(record) {
            request_step(self.claim())
        } else if device.link == Link::Off {
            act(Action::Promote { alone: true })
        } else {
            act(Action::Disconnect)
        }
    }

    fn lead(&mut self, record: &VolumeReplication, device: Device, observed: &Observed) -> Step {
        let is_synced = device.link.is_synced() && !observed.is_link_stale;
        let is_frozen = device.is_frozen && !device.link.is_up();
        let request = match (is_synced, record.is_redundant()) {
            _ if is_frozen && self.is_granted(record) => return act(Action::Resume),
            (true, true) if record.handover == Handover::Planned && !observed.is_in_use => {
                return act(Action::Demote);
            }
            (true, false) => {
                self.token = self.token.wrapping_add(1);
                Some(Request::Synced)
            }
            (false, is_redundant) if is_frozen || is_redundant => Some(self.claim()),
            _ => None,
        };
        Step {
            action: connect(device, observed, false),
            request,
            store: None,
        }
    }

    fn claim(&self) -> Request {
        Request::Claim(format!("{:x}", self.token))
    }

    fn is_granted(&self, record: &VolumeReplication) -> bool {
        record.token == format!("{:x}", self.token)
    }
}

/// The data of a volume that the node no longer knows stays on its disk.
fn release(observed: &Observed) -> Option<Action> {
    match observed.device? {
        device if device.is_frozen => Some(Action::Abandon),
        _ if observed.is_in_use => None,
        device if device.is_primary => Some(Action::Demote),
        _ => Some(Action::Down),
    }
}

/// Files are created only for an outdated copy whose primary is whole, and a retired copy stays until its successor is current.
fn without_device(record: &VolumeReplication, own: &VolumeCopy, observed: &Observed) -> Step {
    let is_spare = record.is_redundant() || record.active().next().is_none();
    match (own.state, observed.stored.is_some()) {
        (CopyState::Retired, true) => act(is_spare.then_some(Action::Erase)),
        (CopyState::Retired, false) => request_step(Request::Erased),
        (CopyState::Outdated, true) if is_unusable(record, observed) => act(Action::Create),
        (_, true) => act(Action::Up),
        (CopyState::Outdated, false) => act(has_source(record).then_some(Action::Create)),
        (CopyState::Current, false) => request_step(Request::Failed),
    }
}

fn has_source(record: &VolumeReplication) -> bool {
    let source = record.copy(&record.primary).map(|copy| copy.observed.disk);
    matches!(source, Some(CopyDisk::UpToDate | CopyDisk::Consistent))
}

/// DRBD refuses the files of an earlier copy whose generation it no longer knows. Only that refusal shows that the primary can be
/// reached, and so that new files would be filled: the record is no proof.
fn is_unusable(record: &VolumeReplication, observed: &Observed) -> bool {
    observed.is_refused && has_source(record)
}

/// A copy that is not whole leaves the volume to the other one, and is resynchronized; a failed disk is attached anew.
fn damaged(record: &VolumeReplication, own: &VolumeCopy, device: Device, observed: &Observed) -> Step {
    if own.is_current() && record.is_redundant() {
        request_step(Request::Failed)
    } else if device.is_primary {
        act(Action::Abandon)
    } else if device.disk == CopyDisk::Diskless {
        act(Action::Down)
    } else {
        act(connect(device, observed, !own.is_current()))
    }
}

fn connect(device: Device, observed: &Observed, discard: bool) -> Option<Action> {
    match device.link {
        Link::Off => observed.can_connect.then_some(Action::Connect { discard }),
        _ => observed.is_link_stale.then_some(Action::Disconnect),
    }
}

fn act(action: impl Into<Option<Action>>) -> Step {
    Step {
        action: action.into(),
        ..Step::default()
    }
}

fn request_step(request: Request) -> Step {
    Step {
        request: Some(request),
        ..Step::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::arbiter;

    #[test]
    fn the_files_of_an_earlier_copy_stay_until_the_primary_has_refused_them() {
        let mut record = VolumeReplication::new("a");
        record.copies[0].observed.disk = CopyDisk::UpToDate;
        arbiter::rebuild_on(&mut record, "b");
        let attached = Device {
            disk: CopyDisk::Consistent,
            link: Link::Waiting,
            ..Device::default()
        };
        let actions = |is_refused| {
            [None, Some(attached)].map(|device| {
                let observed = Observed {
                    device,
                    stored: Some(Stored::default()),
                    is_refused,
                    ..Observed::default()
                };
                Replica::new("b", 1).step(Some(&record), &observed).action
            })
        };
        assert_eq!(actions(false), [Some(Action::Up), None]);
        assert_eq!(actions(true), [Some(Action::Create), Some(Action::Down)]);
    }

    #[test]
    fn a_copy_whose_files_are_removed_under_its_device_is_made_again_unless_it_is_the_last() {
        let mut record = VolumeReplication::new("a");
        arbiter::rebuild_on(&mut record, "b");
        let step = |record: &VolumeReplication, node| {
            let device = Some(Device {
                is_primary: node == "a",
                disk: CopyDisk::UpToDate,
                ..Device::default()
            });
            Replica::new(node, 1).step(
                Some(record),
                &Observed {
                    device,
                    ..Observed::default()
                },
            )
        };
        assert_eq!(
            [step(&record, "a"), step(&record, "b")],
            [act(None), act(Action::Down)]
        );
        record.copies[1].state = CopyState::Current;
        assert_eq!(
            [step(&record, "a"), step(&record, "b")],
            [request_step(Request::Failed), request_step(Request::Failed)]
        );
    }
}
