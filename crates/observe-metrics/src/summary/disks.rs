//! The space on nodes' disks and in volumes, and when it needs attention.

use std::collections::BTreeMap;

use skep_api::{Node, ObjectKey, Time, VolumeLimit};
use skep_state::State;

use crate::Window;

/// Five points before a node begins to evict pods.
const FULL_PERCENT: u64 = 85;

/// A disk with this much room is not full, however large it is.
const AMPLE_BYTES: u64 = 20 << 30;

/// The use of a disk or volume.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Space {
    /// Including what the file system reserves.
    pub used_bytes: u64,
    /// `None` for a volume whose size is not enforced.
    pub free_bytes: Option<u64>,
}

impl Space {
    /// Of the file system with the agent's data.
    pub fn of_node(window: &Window, node: &str, now: Time) -> Option<Self> {
        let report = &window.report(node, now)?.report;
        let used_bytes = report.node.as_ref()?.disk_bytes?;
        let free_bytes = report.machine.as_ref()?.disk_bytes.checked_sub(used_bytes);
        Some(Self {
            used_bytes,
            free_bytes,
        })
    }

    /// Of the claims that nodes measure.
    pub fn of_claims(state: &State, window: &Window, now: Time) -> BTreeMap<ObjectKey, Self> {
        let reports = state
            .list::<Node>(None)
            .filter_map(|node| window.report(&node.metadata.name, now));
        let measured = reports
            .flat_map(|received| &received.report.claims)
            .filter_map(|usage| {
                let key = ObjectKey::new(&usage.namespace, &usage.name);
                let volume = state.volume_of(state.get(&key)?)?;
                let is_limited = volume.status.limit != VolumeLimit::None
                    || volume.external().is_some()
                    || volume.replication().is_some();
                let space = Self {
                    used_bytes: usage.used_bytes,
                    free_bytes: is_limited.then_some(usage.available_bytes),
                };
                Some((key, space))
            });
        measured.collect()
    }

    /// The used share, if that needs attention.
    pub fn full_percent(self) -> Option<u64> {
        let free_bytes = self.free_bytes.filter(|free| *free < AMPLE_BYTES)?;
        let percent = self
            .used_bytes
            .saturating_mul(100)
            .checked_div(self.used_bytes.saturating_add(free_bytes))?;
        (percent >= FULL_PERCENT).then_some(percent)
    }
}
