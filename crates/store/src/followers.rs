//! What the leader's metrics say about each of the other members.

use std::time::Duration;

use openraft::{LogIdOptionExt, RaftMetrics};
use skep_sys::Locked;
use tokio::time::Instant;

use crate::{peers::Peers, raft::Types};

/// A server counts as unreachable after this long without a sign of life.
const SILENCE_MAX: Duration = Duration::from_secs(3);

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
pub(crate) fn matched(metrics: &RaftMetrics<Types>, id: u64) -> Option<u64> {
    Some(metrics.replication.as_ref()?.get(&id)?.next_index())
}

pub(crate) fn is_reached(peers: &Peers, metrics: &RaftMetrics<Types>, id: u64) -> bool {
    let acked_at = metrics.heartbeat.as_ref().and_then(|all| all.get(&id)?.as_ref());
    acked_at.is_some_and(|acked_at| peers.pace.since(**acked_at) < SILENCE_MAX)
}
