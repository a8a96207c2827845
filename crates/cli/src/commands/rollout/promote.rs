//! `skep rollout promote` and `abort`: requests to the workload's controller. They change nothing when nothing rolls.

use std::time::Duration;

use anyhow::{anyhow, bail};
use clap::Args;
use serde_json::{Value, json};
use skep_api::rollout::{self, Policy, Request, RolloutPhase, RolloutStatus};
use skep_client::{Context, ResourceId, errors::NotFound, live};
use skep_deploy::rollout::Workload;

use crate::{args::Selection, output};

/// Timeout for the controller to react.
const CONTROLLER_TIMEOUT: Duration = Duration::from_secs(60);

/// Arguments of `skep rollout promote`.
#[derive(Args, Debug)]
pub(super) struct PromoteArgs {
    #[command(flatten)]
    pub(super) selection: Selection,
    /// Skip all remaining pauses and checks
    #[arg(long)]
    pub(super) full: bool,
}

/// Sends the request, and waits until the controller has taken it.
pub(super) async fn send(ctx: &Context, id: &ResourceId, request: Request) -> anyhow::Result<()> {
    let workload = until(ctx, id, Workload::is_observed).await?;
    let Some(status) = workload.object.rollout() else {
        bail!(
            "{id} has no record of its rollouts: that needs all servers at format {}",
            rollout::FORMAT
        );
    };
    if let Some(why) = needless(request, status, &Policy::of(&workload.object)) {
        return output::write(&format!("{id} unchanged: {why}\n"));
    }
    if workload.is_paused() {
        bail!("{id} is paused: resume it first with `skep rollout resume {id}`");
    }
    if !status.is_leaving_stable() {
        bail!(
            "{id} has no revision whose pods were all healthy: correct the template, or choose one with `skep rollout undo`"
        );
    }
    let patch = json!({ "metadata": { "annotations": { rollout::REQUEST: request.text(status) } } });
    live::merge(ctx, id, "", patch).await?;
    let after = until(ctx, id, |workload| {
        !workload.meta().annotations.contains_key(rollout::REQUEST)
    })
    .await?;
    match (request, after.meta().annotations.get(rollout::ROLLED_BACK)) {
        (Request::Abort, Some(_)) => output::write(&format!(
            "{id} aborted: returning to {}\n",
            status.stable_revision
        )),
        (Request::Abort, None) => {
            bail!("{id} was not aborted, as its rollout ended first: `skep rollout undo` goes back")
        }
        (_, Some(why)) => bail!("{id} was rolled back {why}"),
        (_, None) => output::write(&format!("{id} promoted\n")),
    }
}

/// Why the request has nothing to act on.
fn needless(request: Request, status: &RolloutStatus, policy: &Policy) -> Option<String> {
    match (request, policy.step(status)) {
        _ if status.phase == RolloutPhase::Complete => Some("no rollout is in progress".to_owned()),
        _ if status.revision == status.stable_revision => {
            Some("it is returning to its stable revision".to_owned())
        }
        (Request::Promote | Request::PromoteFull, None) => Some("no pause or check is ahead".to_owned()),
        (Request::Promote, Some(step)) if !step.is_gate() => Some(format!(
            "it is not at a pause or check, but at {}",
            status.message
        )),
        _ => None,
    }
}

async fn until(
    ctx: &Context,
    id: &ResourceId,
    holds: impl Fn(&Workload) -> bool,
) -> anyhow::Result<Workload> {
    let found = live::follow(ctx, id, async |document: Option<&Value>| {
        let document = document.ok_or_else(|| NotFound(id.clone()))?;
        Ok(Some(Workload::of(document.clone())?).filter(&holds))
    });
    let late = |_| {
        anyhow!(
            "the controller of {id} has not reacted within {} s",
            CONTROLLER_TIMEOUT.as_secs()
        )
    };
    tokio::time::timeout(CONTROLLER_TIMEOUT, found)
        .await
        .map_err(late)?
}
