//! `skep stack rm`: removes the objects of stacks. Volumes stay unless asked, and so does whatever others have added.

use std::process::ExitCode;

use clap::Args;
use skep_client::Context;
use skep_deploy::stack::{self, RemoveOptions};

use super::stack_name;
use crate::failures::Failures;

/// Arguments of `skep stack rm`.
#[derive(Args, Debug)]
pub(super) struct RemoveArgs {
    /// Names of the stacks
    #[arg(value_name = "STACK", required = true, value_parser = stack_name)]
    stacks: Vec<String>,
    /// Also erase the data of the stacks' volumes, except those that skep did not create
    #[arg(long)]
    volumes: bool,
    /// Do not wait until the pods have ended
    #[arg(short, long)]
    detach: bool,
    /// Then start the containers of Compose, or the services of Swarm, that --adopt has stopped
    #[arg(long, conflicts_with_all = ["volumes", "detach"])]
    hand_back: bool,
}

pub(super) async fn run(args: &RemoveArgs, ctx: &Context) -> ExitCode {
    let mut failures = Failures::default();
    let options = RemoveOptions {
        volumes: args.volumes,
        detach: args.detach,
    };
    for stack in &args.stacks {
        failures.keep(if args.hand_back {
            stack::hand_back(ctx, stack).await
        } else {
            stack::remove(ctx, stack, options).await
        });
    }
    failures.exit_code()
}
