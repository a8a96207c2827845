//! `skep stack rm`: removes the objects of stacks. Volumes stay by default, and so does whatever others have added.

use std::process::ExitCode;

use clap::Args;
use skep_client::Context;
use skep_deploy::stack::{self, RemoveOptions};

use super::stack_name;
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
    /// Names of the stacks
    #[arg(value_name = "STACK", required = true, value_parser = stack_name)]
    pub(super) stacks: Vec<String>,
    /// Also erase the data of the stacks' volumes, except those that skep did not create
    #[arg(long, visible_alias = "delete-claims")]
    volumes: bool,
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

pub(super) async fn run(args: &RemoveArgs, ctx: &Context) -> ExitCode {
    let mut failures = Failures::default();
    let options = RemoveOptions {
        volumes: args.volumes,
        detach: !args.wait.is_on_or(!args.detach),
        dry_run: args.dry_run.is_on(),
    };
    for stack in &args.stacks {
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
