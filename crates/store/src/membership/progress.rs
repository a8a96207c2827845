//! How far the leader has replicated its log to each member.

use std::time::Duration;

use openraft::{LogIdOptionExt, RaftMetrics, async_runtime::watch::WatchReceiver};
use skep_sys::Locked;
use tokio::time::Instant;

use crate::{MemberStatus, peers::Peers, raft::Types, store::Inner};

/// A server counts as unreachable after this long without a sign of life.
const SILENCE_MAX: Duration = Duration::from_secs(3);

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
                return Some(0).filter(|_| view.leads);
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

/// Keeps the record of stalls up to date; to be called with each change of the metrics.
pub(crate) fn observe_stalls(peers: &Peers, metrics: &RaftMetrics<Types>) {
    // Not only the committed entries: if the quorum needs the stalled member, none is committed without it.
    let end = metrics.last_log_index.map_or(0, |index| index + 1);
    let members = metrics.replication.iter().flatten();
    let behind: Vec<(u64, u64)> = members
        .map(|(id, last)| (*id, last.next_index()))
        .filter(|(id, matched)| *id != metrics.id && *matched < end && is_reached(peers, metrics, *id))
        .collect();
    peers.stalls.locked().observe(&behind, Instant::now());
}

/// The number of entries that a member has acknowledged; `None` unless this server leads.
fn matched(metrics: &RaftMetrics<Types>, id: u64) -> Option<u64> {
    Some(metrics.replication.as_ref()?.get(&id)?.next_index())
}

fn is_reached(peers: &Peers, metrics: &RaftMetrics<Types>, id: u64) -> bool {
    let acked_at = metrics.heartbeat.as_ref().and_then(|all| all.get(&id)?.as_ref());
    acked_at.is_some_and(|acked_at| peers.pace.since(**acked_at) < SILENCE_MAX)
}
