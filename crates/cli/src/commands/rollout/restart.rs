//! `skep rollout restart`: replaces all pods.

use anyhow::bail;
use skep_api::Time;
use skep_client::{Context, ResourceId, live};
use skep_deploy::rollout::Workload;

use crate::output;

/// Template annotation: a new value changes the template, and so starts a rollout.
const RESTARTED_AT: &str = "kubectl.kubernetes.io/restartedAt";

pub(super) async fn restart(ctx: &Context, id: &ResourceId) -> anyhow::Result<()> {
    if Workload::get(ctx, id).await?.is_paused() {
        bail!("can't restart paused deployment (run rollout resume first)");
    }
    let now = Time::from(jiff::Timestamp::now()).whole_secs().to_string();
    let patch = serde_json::json!({ "spec": { "template": { "metadata": { "annotations": { RESTARTED_AT: now } } } } });
    if !live::merge(ctx, id, "", patch).await? {
        bail!(
            "if restart has already been triggered within the past second, please wait before attempting again"
        );
    }
    output::write(&format!("{id} restarted\n"))
}
