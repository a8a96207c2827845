//! `skep upgrade`: starts, shows and steers an upgrade of skep itself. The servers carry it out.

mod progress;
mod start;

use std::process::ExitCode;

use anyhow::{Context as _, bail};
use clap::{Args, Subcommand};
use serde_json::{Value, json};
use skep_api::Upgrade;
use skep_client::{Context, reads::list, writes};
pub(super) use skep_deploy::upgrade::find;
use skep_deploy::upgrade::id;
use skep_proto::patch_request;

use super::version::info;
use crate::{
    args::{wait::WaitArgs, write::DryRun},
    output,
};

/// Arguments of `skep upgrade`.
#[derive(Args, Debug)]
#[command(
    args_conflicts_with_subcommands = true,
    subcommand_negates_reqs = true,
    after_help = "\
Examples:
  skep upgrade skep.bundle --dry-run       show the order, and who cannot take part
  skep upgrade skep.bundle                 servers one by one, then nodes by pools
  skep upgrade skep.bundle --pools canary,general --max-parallel 5 --detach
  skep upgrade status --wait
  skep upgrade rollback

Containers keep running. If a machine does not get ready, all return to their previous program.
The upgrade continues without this command."
)]
pub(crate) struct UpgradeArgs {
    #[command(subcommand)]
    action: Option<Action>,
    #[command(flatten)]
    start: start::StartArgs,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Show how far each server and node is
    Status(StatusArgs),
    /// Restart no further machine; downloads continue
    Pause,
    /// Continue a paused upgrade
    Resume,
    /// Return every machine to the program from before the upgrade
    Rollback(RollbackArgs),
}

#[derive(Args, Debug)]
#[command(mut_arg("wait", |arg| arg.help("First wait until all reachable machines are done; exit with 1 after a failure [default: false]")))]
#[command(mut_arg("timeout", |arg| arg.requires("wait")))]
struct StatusArgs {
    #[command(flatten)]
    wait: WaitArgs,
}

#[derive(Args, Debug)]
#[command(mut_arg("wait", |arg| arg.help("Wait until all reachable machines are done [default: true]")))]
struct RollbackArgs {
    /// Return once the rollback has begun
    #[arg(long)]
    detach: bool,
    #[command(flatten)]
    wait: WaitArgs,
}

/// Runs the command.
///
/// # Errors
/// If the bundle or the cluster is unfit, or the server refuses.
pub(crate) async fn run(args: UpgradeArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    match args.action {
        None => start::run(&args.start, ctx).await,
        Some(Action::Status(StatusArgs { wait })) if wait.is_on_or(false) => {
            progress::wait(ctx, wait.timeout).await
        }
        Some(Action::Status(_)) => {
            output::write(&progress::report(&get(ctx).await?, &list(ctx).await?))?;
            Ok(ExitCode::SUCCESS)
        }
        Some(Action::Pause) => patch_spec(ctx, json!({ "paused": true }), "paused").await,
        Some(Action::Resume) => patch_spec(ctx, json!({ "paused": false }), "resumed").await,
        Some(Action::Rollback(RollbackArgs { detach, wait })) => {
            if let Some(obstacle) =
                skep_upgrade::rollback_obstacle(&get(ctx).await?.status, info(ctx).await?.format)
            {
                bail!(obstacle);
            }
            let begun = patch_spec(ctx, json!({ "rollback": true }), "is being rolled back").await?;
            if wait.is_on_or(!detach) {
                progress::wait(ctx, wait.timeout).await
            } else {
                Ok(begun)
            }
        }
    }
}

async fn patch_spec(ctx: &Context, spec: Value, done: &str) -> anyhow::Result<ExitCode> {
    let version = get(ctx).await?.spec.version;
    writes::patch(
        ctx,
        &id(),
        patch_request::Type::Merge,
        json!({ "spec": spec }),
        DryRun::None,
    )
    .await?;
    output::write(&format!("upgrade to {version} {done}\n"))?;
    Ok(ExitCode::SUCCESS)
}

async fn get(ctx: &Context) -> anyhow::Result<Upgrade> {
    find(ctx)
        .await?
        .context("this cluster has no upgrade: start one with `skep upgrade BUNDLE`")
}
