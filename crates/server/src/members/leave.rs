//! Removal of servers: at their own request, or an administrator's.

use std::{sync::Arc, time::Duration};

use skep_grpc::peer_client::PeerClient;
use skep_proto::DismissRequest;
use skep_store::{Member, MemberStatus, MembershipError, Role};
use tokio::sync::watch;

use super::failure;
use crate::{core::Core, failure::Failure};

/// Timeout for notifying the removed server.
const DISMISS_WITHIN: Duration = Duration::from_secs(3);

/// Notifies the server that it has been removed and has to end.
#[derive(Debug, Default)]
pub(crate) struct Departure(watch::Sender<bool>);

impl Departure {
    /// Signals the removal.
    pub(crate) fn depart(&self) {
        self.0.send_replace(true);
    }

    /// Waits for the removal.
    pub(crate) async fn departed(&self) {
        let mut departed = self.0.subscribe();
        // The sender lives as long as this.
        drop(departed.wait_for(|departed| *departed).await);
    }
}

/// Removes this server from the cluster, and ends it.
///
/// # Errors
/// If it is a single server or the only voter, or there is no leader.
pub(crate) async fn leave(core: &Arc<Core>) -> Result<(), Failure> {
    let id = core.store.server_id();
    let others_vote = |status: &MemberStatus| status.member.id != id && status.role == Role::Voter;
    if !core.store.members().await.iter().any(others_vote) {
        return Err(failure(MembershipError::LastVoter { id }));
    }
    if core.leads() {
        // A leader that removes itself would leave the others without one for a while.
        core.store.transfer_leader(None).await.map_err(failure)?;
    }
    core.store.remove(id).await.map_err(failure)?;
    core.departure.depart();
    Ok(())
}

/// Removes a server from the cluster, and notifies it if it runs.
///
/// # Errors
/// If it is the only voter, or there is no leader.
pub(crate) async fn remove(core: &Arc<Core>, member: &Member) -> Result<(), Failure> {
    if member.id == core.store.server_id() {
        return leave(core).await;
    }
    core.store.remove(member.id).await.map_err(failure)?;
    let peers = core
        .peers
        .as_ref()
        .and_then(|peers| peers.calls(&member.address).ok());
    if let Some(channel) = peers {
        let mut peer = PeerClient::new(channel);
        let told = peer.dismiss(DismissRequest {
            id: member.id,
            lineage: core.store.lineage().to_owned(),
        });
        let told = tokio::time::timeout(DISMISS_WITHIN, told).await;
        if !matches!(told, Ok(Ok(_))) {
            tracing::info!(
                server = member.name,
                "was removed from the cluster and does not answer"
            );
        }
    }
    Ok(())
}
