//! `skep rollout`: shows and controls rollouts of deployments, stateful sets and daemon sets.

mod history;
mod pause;
mod progress;
mod promote;
mod restart;
mod status;
mod undo;

use std::process::ExitCode;

use anyhow::bail;
use clap::{Args, Subcommand};
use skep_api::{
    Kind,
    rollout::{KINDS, Request},
};
use skep_client::{Context, ResourceId};

use crate::{args::Selection, failures::Failures};

/// Arguments of `skep rollout`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  skep rollout status deployment/web
  skep rollout history deployment/web --revision=3
  skep rollout undo deployment/web --to-revision=2
  skep rollout restart statefulset/db
  skep rollout promote deployment/web --full
  skep rollout pause deployment/web")]
pub(crate) struct RolloutArgs {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Wait until a rollout is complete, and explain delays
    Status(status::StatusArgs),
    /// List the revisions available for undo
    History(history::HistoryArgs),
    /// Return to an earlier pod template; for a whole application, use `skep app rollback`
    Undo(undo::UndoArgs),
    /// End the current pause or check of a canary or blue/green rollout
    Promote(promote::PromoteArgs),
    /// Stop the rollout in progress and return to the last healthy revision
    Abort(Selection),
    /// Replace all pods, within the limits of the strategy
    Restart(Selection),
    /// Pause rollouts: changes of the template have no effect yet
    Pause(Selection),
    /// Resume rollouts after a pause
    Resume(Selection),
}

/// Runs a subcommand on workloads.
///
/// # Errors
/// If none is selected or the server cannot be reached; failures of single workloads are printed.
pub(crate) async fn run(args: RolloutArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    match args.action {
        Action::Status(args) => status::run(&args, ctx).await,
        Action::History(args) => history::run(&args, ctx).await,
        Action::Undo(args) => undo::run(&args, ctx).await,
        Action::Promote(args) if args.full => send(&args.selection, ctx, Request::PromoteFull).await,
        Action::Promote(args) => send(&args.selection, ctx, Request::Promote).await,
        Action::Abort(selection) => send(&selection, ctx, Request::Abort).await,
        Action::Restart(selection) => {
            each(
                only_workloads(selection.resolve_or_all(ctx).await?)?,
                ctx,
                restart::restart,
            )
            .await
        }
        Action::Pause(selection) => each(deployments(&selection, ctx).await?, ctx, pause::pause).await,
        Action::Resume(selection) => each(deployments(&selection, ctx).await?, ctx, pause::resume).await,
    }
}

async fn send(selection: &Selection, ctx: &Context, request: Request) -> anyhow::Result<ExitCode> {
    let ids = workloads(selection, ctx).await?;
    each(ids, ctx, async |ctx, id| promote::send(ctx, id, request).await).await
}

/// Calls a function for each workload, continuing after failures.
async fn each(
    ids: Vec<ResourceId>,
    ctx: &Context,
    action: impl AsyncFn(&Context, &ResourceId) -> anyhow::Result<()>,
) -> anyhow::Result<ExitCode> {
    let mut failures = Failures::default();
    for id in ids {
        failures.keep(action(ctx, &id).await);
    }
    Ok(failures.exit_code())
}

/// The selected deployments: only they can be paused.
async fn deployments(selection: &Selection, ctx: &Context) -> anyhow::Result<Vec<ResourceId>> {
    let ids = selection.resolve(ctx).await?;
    match ids.iter().find(|id| id.kind != Kind::Deployment) {
        Some(id) => bail!("{id} cannot be paused, only deployments can"),
        None => Ok(ids),
    }
}

/// The selected workloads.
///
/// # Errors
/// If an object of another kind is selected, or the server cannot be reached.
async fn workloads(selection: &Selection, ctx: &Context) -> anyhow::Result<Vec<ResourceId>> {
    only_workloads(selection.resolve(ctx).await?)
}

fn only_workloads(ids: Vec<ResourceId>) -> anyhow::Result<Vec<ResourceId>> {
    match ids.iter().find(|id| !KINDS.contains(&id.kind)) {
        Some(id) => bail!("{id} has no rollouts, only deployments, stateful sets and daemon sets have"),
        None => Ok(ids),
    }
}
