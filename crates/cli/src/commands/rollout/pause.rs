//! `skep rollout pause` and `resume`.

use anyhow::bail;
use serde_json::json;
use skep_client::{Context, ResourceId, live};

use crate::output;

pub(super) async fn pause(ctx: &Context, id: &ResourceId) -> anyhow::Result<()> {
    if !live::merge(ctx, id, "", json!({ "spec": { "paused": true } })).await? {
        bail!("{id} is already paused");
    }
    output::write(&format!("{id} paused\n"))
}

pub(super) async fn resume(ctx: &Context, id: &ResourceId) -> anyhow::Result<()> {
    if !live::merge(ctx, id, "", json!({ "spec": { "paused": null } })).await? {
        bail!("{id} is not paused");
    }
    output::write(&format!("{id} resumed\n"))
}
