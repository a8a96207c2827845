//! Warns of restored objects that differ from the backup: a suspended schedule, a Service with another address.

use serde_json::Value;
use skep_client::{Context, ResourceId, live, reads};
use skep_volume_backup::objects::{Restored, pool_addresses};

/// Waits until `deadline` for a Service's pool address.
pub(super) async fn warn_of_changes(
    ctx: &Context,
    object: &Restored<'_>,
    id: &ResourceId,
    name: &str,
    deadline: tokio::time::Instant,
) {
    if object.kind() == "BackupSchedule" && object.saved["spec"]["suspend"] != true {
        ctx.warn(format_args!(
            "{name} is suspended, in case this cluster is a trial. To resume it: skep patch backupschedule {} --type=merge -p '{{\"spec\":{{\"suspend\":false}}}}'",
            id.name
        ));
    }
    if object.kind() != "Service" {
        return;
    }
    let before = pool_addresses(object.saved);
    if before.is_some() {
        let has_address = live::follow(ctx, id, async |live| Ok(live.and_then(pool_addresses)));
        drop(tokio::time::timeout_at(deadline, has_address).await);
    }
    let live = reads::find(ctx, id).await.ok().flatten().unwrap_or_default();
    let cluster_ip = |service: &Value| service["spec"]["clusterIP"].as_str().map(str::to_owned);
    for (before, now) in [
        (before, pool_addresses(&live)),
        (cluster_ip(object.saved), cluster_ip(&live)),
    ] {
        if let Some(before) = before.filter(|before| now.as_ref() != Some(before)) {
            ctx.warn(format_args!("{name} had the address {before}, which is taken or outside this cluster's ranges; it now has {}", now.as_deref().unwrap_or("none")));
        }
    }
}
