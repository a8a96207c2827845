//! The registry of connected agents, their leases, and the batching of their reports. The protocol is in `agent_sessions`.

mod heartbeats;
mod leases;
mod merges;
pub(crate) mod registry;
mod remove;
mod reports;

use std::sync::Arc;

pub(crate) use self::{
    heartbeats::{PendingHeartbeats, flush_heartbeats, receive_heartbeats, report_heartbeats},
    leases::Leases,
    merges::{Merge, Resend},
    registry::Registry,
    remove::remove as remove_node,
    reports::{ReportQueue, Reports, Writes, batch_reports},
};
pub(crate) use skep_api::marks::SERVER as SERVER_ANNOTATION;

use crate::{membership::Membership, replica::Replica};

/// The agents that are connected to this server, and the leases of the nodes.
pub(crate) struct Agents {
    pub replica: Arc<Replica>,
    pub membership: Arc<Membership>,
    pub sessions: Registry,
    pub leases: Leases,
    pub heartbeats: PendingHeartbeats,
}

impl Agents {
    /// Records a sign of life of the node, which is reported to the leader in time.
    pub(crate) fn record_heartbeat(&self, node: &str) {
        self.leases.renew(node);
        if self.membership.peers.is_some() {
            self.heartbeats.note(node);
        }
    }
}
