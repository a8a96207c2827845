//! `skep rollout restart`: replaces all pods.

use anyhow::bail;
use skep_api::Time;
use skep_client::{Context, ResourceId};
use skep_deploy::rollout;

use crate::output;

pub(super) async fn restart(ctx: &Context, id: &ResourceId) -> anyhow::Result<()> {
    let now = Time::from(jiff::Timestamp::now()).whole_secs().to_string();
    if !rollout::restart(ctx, id, now).await? {
        bail!(
            "if restart has already been triggered within the past second, please wait before attempting again"
        );
    }
    output::write(&format!("{id} restarted\n"))
}
