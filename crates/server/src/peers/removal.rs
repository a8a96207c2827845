//! Refuses servers that were removed from the cluster, and recognizes that refusal.

use std::sync::Arc;

use skep_grpc::status;
use skep_proto::ErrorDetail;
use skep_store::Store;
use tokio::sync::Notify;
use tonic::{Code, Status};

/// Marks this refusal in the error's details.
const REMOVED: &str = "Removed";

/// Metadata of the refusal: the cluster's lineage. A cluster that was recovered without a server refuses it as well.
const LINEAGE: &str = "skep-lineage";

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
            "server {id} was removed from the cluster: to be one of its servers again, move `server` and `member.json` out of its data directory, and let it join"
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
pub(crate) fn is_refusal(status: &Status, lineage: &str) -> bool {
    let removed = status::detail(status).is_some_and(|detail| detail.reason == REMOVED);
    let from = status.metadata().get(LINEAGE).and_then(|from| from.to_str().ok());
    removed && (lineage.is_empty() || from == Some(lineage))
}

/// Notified when another server indicates that this one may have been removed.
#[derive(Clone, Debug, Default)]
pub(crate) struct RemovalHints(Arc<Notify>);

impl RemovalHints {
    /// Records another server's hint that this one was removed.
    pub(crate) fn raise(&self) {
        self.0.notify_one();
    }

    /// Waits for the next doubt.
    pub(crate) async fn raised(&self) {
        self.0.notified().await;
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
