//! Removal of servers: at their own request, or an administrator's.

use std::{sync::Arc, time::Duration};

use skep_grpc::peer_client::PeerClient;
use skep_proto::DismissRequest;
use skep_store::{Member, MemberStatus, MembershipError, Role};

use super::failure;
use crate::{failure::Failure, membership::Membership};

/// Timeout for notifying the removed server.
const DISMISS_TIMEOUT: Duration = Duration::from_secs(3);

/// Removes this server from the cluster, and ends it.
///
/// # Errors
/// If it is a single server or the only voter, or there is no leader.
pub(crate) async fn leave(membership: &Arc<Membership>) -> Result<(), Failure> {
    let id = membership.replica.store.server_id();
    let others_vote = |status: &MemberStatus| status.member.id != id && status.role == Role::Voter;
    if !membership.replica.store.members().await.iter().any(others_vote) {
        return Err(failure(MembershipError::LastVoter { id }));
    }
    if membership.replica.leads() {
        // A leader that removes itself would leave the others without one for a while.
        membership
            .replica
            .store
            .transfer_leader(None)
            .await
            .map_err(failure)?;
    }
    membership.replica.store.remove(id).await.map_err(failure)?;
    membership.departure.depart();
    Ok(())
}

/// Removes a server from the cluster, and notifies it if it runs.
///
/// # Errors
/// If it is the only voter, or there is no leader.
pub(crate) async fn remove(membership: &Arc<Membership>, member: &Member) -> Result<(), Failure> {
    if member.id == membership.replica.store.server_id() {
        return leave(membership).await;
    }
    membership
        .replica
        .store
        .remove(member.id)
        .await
        .map_err(failure)?;
    let peers = membership
        .peers
        .as_ref()
        .and_then(|peers| peers.calls(&member.address).ok());
    if let Some(channel) = peers {
        let mut peer = PeerClient::new(channel);
        let dismissed = peer.dismiss(DismissRequest {
            id: member.id,
            lineage: membership.replica.store.lineage().to_owned(),
        });
        let dismissed = tokio::time::timeout(DISMISS_TIMEOUT, dismissed).await;
        if !matches!(dismissed, Ok(Ok(_))) {
            tracing::info!(server = member.name, "cannot notify the removed server");
        }
    }
    Ok(())
}
