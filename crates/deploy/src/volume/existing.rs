//! The namespaces and claims that a restore finds in the cluster. That one exists does not mean that its data does.

use std::time::Duration;

use anyhow::{Context as _, bail};
use skep_api::{ClaimPhase, Kind, PersistentVolumeClaim, Resource};
use skep_backup::objects::Restored;
use skep_client::{Context, ResourceId, errors::if_permitted, live::Deletion, reads};
use tokio::time::Instant;

use super::measure;
use crate::fleet::one_line;

/// Several times the usual grace period of a pod.
const DELETION_TIMEOUT: Duration = Duration::from_mins(2);

/// Waits until the namespaces and claims of the plan that are being deleted are gone.
pub(super) async fn await_deletions(ctx: &Context, plan: &[Restored]) -> anyhow::Result<()> {
    let deadline = Instant::now() + DELETION_TIMEOUT;
    let ids = plan
        .iter()
        .filter_map(|object| ResourceId::of_document(&object.document));
    for id in ids.filter(|id| matches!(id.kind, Kind::Namespace | Kind::PersistentVolumeClaim)) {
        let live = if_permitted(reads::find(ctx, &id).await)?
            .flatten()
            .unwrap_or_default();
        if live["metadata"]["deletionTimestamp"].is_null() {
            continue;
        }
        ctx.note(format_args!("waiting for the deletion of {id}, which ends with its pods; for those of a dead node, run `skep node lost NODE`"));
        let gone = Deletion::of(&id, &live).wait(ctx, deadline).await;
        gone.with_context(|| format!("nothing was restored, as {id} is still being deleted"))?;
    }
    Ok(())
}

/// Fails unless the node of a claim confirms that its volume is there.
pub(super) async fn check_data(ctx: &Context, claim: &PersistentVolumeClaim) -> anyhow::Result<()> {
    let why = match claim.status.phase {
        _ if claim.is_moving() => return Ok(()),
        ClaimPhase::Bound => match measure(ctx, claim).await {
            Ok(_) => return Ok(()),
            Err(error) => one_line(&error),
        },
        _ => "it has no volume".to_owned(),
    };
    bail!(
        "claim {} exists, so it was not filled, but its data cannot be reached ({why}); if that is lost, delete the claim with its \
         workload, and repeat the command",
        claim.key()
    )
}
