//! Finds out whether this server has been removed from its cluster.

use std::{sync::Arc, time::Duration};

use skep_grpc::peer_client::PeerClient;
use skep_proto::CertificateRequest;
use tokio::time::sleep;

use crate::{
    membership::Membership,
    peers::{Channels, is_refusal},
    replica::Replica,
};

/// Timeout for another server's answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);

/// The others may learn of a removal a moment after the removed server.
const ATTEMPTS: u32 = 10;
const PAUSE: Duration = Duration::from_millis(500);

/// Shortest interval between queries while most servers do not confirm the removal.
const AGAIN_AFTER: Duration = Duration::from_secs(30);

/// Ends this server once it has been removed. The word of a single server does not suffice: a majority has to confirm it.
pub(crate) async fn watch_removal(membership: Arc<Membership>) {
    let follow = async {
        let (Some(home), Some(peers)) = (&membership.identity, &membership.peers) else {
            return std::future::pending().await;
        };
        let id = membership.replica.store.server_id();
        loop {
            let missing = async {
                if !home.join_addresses().is_empty() {
                    membership.replica.store.joined().await;
                }
                let mut members = membership.replica.store.peers();
                let missing = members.wait_for(|members| {
                    let mut ids = members.iter().map(|member| member.id);
                    !members.is_empty() && ids.all(|member| member != id)
                });
                missing.await.is_ok()
            };
            tokio::select! {
                () = peers.removal_hints.raised() => {}
                true = missing => {}
            }
            if is_removal_confirmed(&membership.replica, peers, home.join_addresses()).await {
                tracing::warn!("this server was removed from the cluster");
                return membership.departure.depart();
            }
            tracing::warn!("a majority does not confirm this server's removal: continuing");
            sleep(AGAIN_AFTER).await;
        }
    };
    tokio::select! {
        () = follow => membership.replica.shutdown.cancelled().await,
        () = membership.replica.shutdown.cancelled() => {}
    }
}

/// True if most of the other servers confirm this one's removal. A server without any contact to its cluster yet queries
/// those that it is joining through.
async fn is_removal_confirmed(replica: &Replica, peers: &Channels, join_addresses: &[String]) -> bool {
    let id = replica.store.server_id();
    for _ in 0..ATTEMPTS {
        let members = replica.store.peers().borrow().clone();
        let others = members.into_iter().filter(|member| member.id != id);
        let mut others: Vec<String> = others.map(|member| member.address).collect();
        if others.is_empty() {
            others = join_addresses.to_vec();
        }
        let answers = others
            .iter()
            .map(|address| confirms_removal(peers, address, replica.store.lineage()));
        let answers = futures::future::join_all(answers).await;
        if answers.into_iter().filter(|removed| *removed).count() * 2 > others.len() {
            return true;
        }
        sleep(PAUSE).await;
    }
    false
}

/// True if the server at this address refuses this one as removed.
async fn confirms_removal(peers: &Channels, address: &str, lineage: &str) -> bool {
    let Ok(channel) = peers.calls(address) else {
        return false;
    };
    let mut peer = PeerClient::new(channel);
    let pending = peer.certificate(CertificateRequest::default());
    match tokio::time::timeout(ANSWER_TIMEOUT, pending).await {
        Ok(Err(status)) => is_refusal(&status, lineage),
        _ => false,
    }
}
