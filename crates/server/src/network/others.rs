//! The progress of other servers' nodes: each server is queried after an update, and responds once its nodes have applied it.

use std::{future::pending, time::Duration};

use futures::future::join_all;
use skep_grpc::peer_client::PeerClient;
use skep_proto::NetworkApplied;
use skep_store::Member;
use tokio::time::{sleep, timeout};
use tonic::Status;

use super::progress::ACK_TIMEOUT;
use crate::{membership::Membership, network::Network};

/// The pause after a server has not answered.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// Follows all other servers, for ever.
pub(super) async fn follow(network: &Network) {
    let mut members = network.replica.store.peers();
    loop {
        let mut others = members.borrow_and_update().clone();
        others.retain(|member| member.id != network.replica.store.server_id());
        let all = async {
            join_all(others.iter().map(|member| follow_one(network, member))).await;
            pending::<()>().await;
        };
        tokio::select! {
            () = all => {}
            changed = members.changed() => if changed.is_err() { return pending().await },
        }
    }
}

async fn follow_one(network: &Network, member: &Member) {
    let progress = &network.progress;
    let mut published = progress.published();
    let follower = progress.enter_server();
    let mut known = 0;
    loop {
        let wanted = *published.borrow_and_update();
        if wanted <= known {
            if published.changed().await.is_err() {
                return;
            }
            continue;
        }
        match query_progress(&network.membership, member, wanted).await {
            Ok(revision) => {
                known = revision;
                follower.applied(revision);
            }
            Err(status) => {
                tracing::debug!(
                    server = member.name,
                    why = status.message(),
                    "its nodes are not waited for"
                );
                sleep(RETRY_AFTER).await;
            }
        }
    }
}

async fn query_progress(membership: &Membership, member: &Member, revision: u64) -> Result<u64, Status> {
    let unknown = || Status::unavailable("this server is alone");
    let peers = membership.peers.as_ref().ok_or_else(unknown)?;
    let channel = peers.calls(&member.address).map_err(Status::unavailable)?;
    let mut peer = PeerClient::new(channel);
    let response = timeout(ACK_TIMEOUT * 2, peer.network_reached(NetworkApplied { revision })).await;
    let late = |_| Status::deadline_exceeded("it does not answer");
    Ok(response.map_err(late)??.into_inner().revision)
}
