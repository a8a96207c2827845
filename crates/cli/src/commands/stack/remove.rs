//! `skep stack rm` and `down`: remove the objects of stacks. Volumes stay by default, and so does whatever others have added.

use std::process::ExitCode;

use anyhow::ensure;
use clap::Args;
use skep_client::Context;
use skep_deploy::stack::{self, RemoveOptions};

use super::target::Locator;
use crate::{
    args::{wait::WaitArgs, write::DryRunArgs},
    failures::Failures,
};

/// Arguments of `skep stack rm`.
#[derive(Args, Debug)]
#[command(mut_arg("wait", |arg| arg.help("Wait until the pods have ended [default: true]")))]
#[command(mut_arg("timeout", |arg| arg.help("How long to wait for each stack; 0 for no limit")))]
#[command(mut_arg("dry_run", |arg| arg.help("Only show which objects and data would be deleted")))]
pub(super) struct RemoveArgs {
    /// Names of the stacks [default for `down`: that of -p or of this directory]
    #[arg(value_name = "STACK")]
    stacks: Vec<String>,
    /// Also erase the data of the stacks' volumes, except those that skep did not create
    #[arg(long, visible_alias = "delete-claims")]
    volumes: bool,
    /// Accepted as by Compose: services that the files no longer have are always removed
    #[arg(long, hide = true)]
    remove_orphans: bool,
    /// Do not wait until the pods have ended
    #[arg(short, long)]
    detach: bool,
    #[command(flatten)]
    wait: WaitArgs,
    #[command(flatten)]
    dry_run: DryRunArgs,
    /// Then start the containers of Compose, or the services of Swarm, that --adopt has stopped
    #[arg(long, conflicts_with_all = ["volumes", "detach", "wait", "timeout", "dry_run"])]
    hand_back: bool,
}

pub(super) async fn remove(args: &RemoveArgs, at: &Locator, ctx: &Context) -> anyhow::Result<ExitCode> {
    ensure!(
        !args.stacks.is_empty(),
        "Compose's `rm` is not supported: a stopped service has no container to remove. `rm STACK` and `down` remove a whole stack"
    );
    down(args, at, ctx).await
}

pub(super) async fn down(args: &RemoveArgs, at: &Locator, ctx: &Context) -> anyhow::Result<ExitCode> {
    let mut stacks = Vec::new();
    for word in args.stacks.chunks(1) {
        let target = at.find(ctx, word).await?;
        ensure!(
            target.is_named,
            "{} is a service, and only whole stacks are removed: use `stop`, or take it out of the file and run `up --remove-orphans`",
            word[0]
        );
        stacks.push(target.stack);
    }
    if stacks.is_empty() {
        stacks.push(at.find(ctx, &[]).await?.stack);
    }
    Ok(run(args, &stacks, ctx).await)
}

async fn run(args: &RemoveArgs, stacks: &[String], ctx: &Context) -> ExitCode {
    let mut failures = Failures::default();
    let options = RemoveOptions {
        volumes: args.volumes,
        detach: !args.wait.is_on_or(!args.detach),
        dry_run: args.dry_run.is_on(),
        may_be_absent: args.stacks.is_empty(),
    };
    for stack in stacks {
        failures.keep(if args.hand_back {
            stack::hand_back(ctx, stack).await
        } else {
            let advice = format!("run the command again to remove the rest of {stack}");
            args.wait
                .timeout
                .limit(stack::remove(ctx, stack, options), &advice)
                .await
        });
    }
    failures.exit_code()
}
