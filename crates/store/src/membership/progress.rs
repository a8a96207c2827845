//! How far the leader has replicated its log to each member.

use std::time::Duration;

use openraft::{LogIdOptionExt, async_runtime::watch::WatchReceiver};
use skep_sys::Locked;
use tokio::time::Instant;

use crate::{
    MemberStatus,
    followers::{is_reached, matched},
    store::Inner,
};

impl Inner {
    /// The members known to this server; only the leader knows their replication status.
    pub(crate) fn statuses(&self) -> Vec<MemberStatus> {
        let me = self.config.member.id;
        let view = self.view.borrow().clone();
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let end = metrics.last_log_index.map_or(0, |index| index + 1);
        let lag = |id: u64| {
            if id == me {
                return view.leads.then_some(0);
            }
            let lag = end.saturating_sub(matched(&metrics, id)?);
            is_reached(&self.peers, &metrics, id).then_some(lag)
        };
        view.members
            .iter()
            .map(|(member, role)| {
                let reached = lag(member.id);
                MemberStatus {
                    member: member.clone(),
                    role: *role,
                    leads: view.leader == Some(member.id),
                    reached,
                    stalled: reached.and(self.stall_of(member.id)),
                }
            })
            .collect()
    }

    pub(crate) fn stall_of(&self, id: u64) -> Option<Duration> {
        self.peers.stalls.locked().of(id, Instant::now())
    }

    /// The number of committed entries.
    pub(super) fn committed(&self) -> u64 {
        self.raft.metrics().borrow_watched().local_committed.next_index()
    }

    /// True if the member has acknowledged this many entries.
    pub(super) fn has_replicated(&self, id: u64, entries: u64) -> bool {
        matched(&self.raft.metrics().borrow_watched(), id) >= Some(entries)
    }
}
