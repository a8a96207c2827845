//! Detects removed servers: refuses those that call, and finds out whether this one has been removed.

use std::{sync::Arc, time::Duration};

use skep_grpc::{peer_client::PeerClient, status};
use skep_proto::{CertificateRequest, ErrorDetail};
use skep_store::Store;
use tokio::{sync::Notify, time::sleep};
use tonic::{Code, Status};

use crate::{core::Core, peers::Channels};

/// Marks this refusal in the error's details.
const REMOVED: &str = "Removed";

/// Metadata of the refusal: the cluster's lineage. A cluster that was recovered without a server refuses it as well.
const LINEAGE: &str = "skep-lineage";

/// Timeout for another server's answer.
const ANSWER_WITHIN: Duration = Duration::from_secs(2);

/// The others may learn of a removal a moment after the removed server.
const ATTEMPTS: u32 = 10;
const PAUSE: Duration = Duration::from_millis(500);

/// Shortest interval between queries while most servers do not confirm the removal.
const AGAIN_AFTER: Duration = Duration::from_secs(30);

/// Refuses every request of a removed server: its certificate stays valid for weeks.
///
/// # Errors
/// The answer for that server.
pub(crate) fn check_removed(store: &Store, id: u64) -> Result<(), Status> {
    if store.was_removed(id) {
        return Err(refusal(id, store.lineage()));
    }
    Ok(())
}

fn refusal(id: u64, lineage: &str) -> Status {
    let detail = ErrorDetail {
        reason: REMOVED.to_owned(),
        message: format!(
            "server {id} was removed from the cluster: to be one of its servers again, empty its folder and let it join"
        ),
        ..ErrorDetail::default()
    };
    let mut status = status::with_detail(Code::PermissionDenied, detail);
    if let Ok(lineage) = lineage.parse() {
        status.metadata_mut().insert(LINEAGE, lineage);
    }
    status
}

/// True if the status refuses a server as removed from the cluster of this lineage; empty if that is not known yet.
fn is_refusal(status: &Status, lineage: &str) -> bool {
    let removed = status::detail(status).is_some_and(|detail| detail.reason == REMOVED);
    let from = status.metadata().get(LINEAGE).and_then(|from| from.to_str().ok());
    removed && (lineage.is_empty() || from == Some(lineage))
}

/// Notified when another server indicates that this one may have been removed.
#[derive(Clone, Debug, Default)]
pub(crate) struct Doubts(Arc<Notify>);

impl Doubts {
    /// Another server says that this one was removed.
    pub(crate) fn raise(&self) {
        self.0.notify_one();
    }

    /// Checks the error of a call to another server; true if it says that this one was removed.
    pub(crate) fn note(&self, refused: &Status) -> bool {
        let removed = status::detail(refused).is_some_and(|detail| detail.reason == REMOVED);
        if removed {
            self.raise();
        }
        removed
    }
}

/// Ends this server once it has been removed. The word of a single server does not suffice: a majority has to confirm it.
pub(crate) async fn keep_standing(core: Arc<Core>) {
    let follow = async {
        let (Some(home), Some(peers)) = (&core.home, &core.peers) else {
            return std::future::pending().await;
        };
        let id = core.store.server_id();
        loop {
            let missing = async {
                if !home.gates().is_empty() {
                    core.store.joined().await;
                }
                let mut members = core.store.peers();
                let missing = members.wait_for(|members| {
                    let mut ids = members.iter().map(|member| member.id);
                    !members.is_empty() && ids.all(|member| member != id)
                });
                missing.await.is_ok()
            };
            tokio::select! {
                () = peers.doubts.0.notified() => {}
                true = missing => {}
            }
            if is_out(&core, peers, home.gates()).await {
                tracing::warn!("this server was removed from the cluster");
                return core.departure.depart();
            }
            tracing::warn!(
                "another server says that this one was removed, and most of them do not: it goes on"
            );
            sleep(AGAIN_AFTER).await;
        }
    };
    tokio::select! {
        () = follow => core.shutdown.cancelled().await,
        () = core.shutdown.cancelled() => {}
    }
}

/// True if most of the other servers say that this one was removed. A server that has not heard from its cluster yet asks
/// those that it is joining through.
async fn is_out(core: &Core, peers: &Channels, gates: &[String]) -> bool {
    let id = core.store.server_id();
    for _ in 0..ATTEMPTS {
        let members = core.store.peers().borrow().clone();
        let others = members.into_iter().filter(|member| member.id != id);
        let mut others: Vec<String> = others.map(|member| member.address).collect();
        if others.is_empty() {
            others = gates.to_vec();
        }
        let answers = others
            .iter()
            .map(|address| says_removed(peers, address, core.store.lineage()));
        let answers = futures::future::join_all(answers).await;
        if answers.into_iter().filter(|removed| *removed).count() * 2 > others.len() {
            return true;
        }
        sleep(PAUSE).await;
    }
    false
}

/// True if the server at this address refuses this one as removed.
async fn says_removed(peers: &Channels, address: &str, lineage: &str) -> bool {
    let Ok(channel) = peers.calls(address) else {
        return false;
    };
    let mut peer = PeerClient::new(channel);
    let asked = peer.certificate(CertificateRequest::default());
    match tokio::time::timeout(ANSWER_WITHIN, asked).await {
        Ok(Err(status)) => is_refusal(&status, lineage),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cluster_that_was_recovered_apart_removes_nobody_from_the_other() {
        let status = refusal(3, "ours");
        assert!(is_refusal(&status, "ours"));
        assert!(!is_refusal(&status, "theirs"));
        assert!(!is_refusal(&Status::permission_denied("no"), "ours"));
        assert!(
            is_refusal(&status, ""),
            "it was removed before it heard from its cluster"
        );
    }
}
