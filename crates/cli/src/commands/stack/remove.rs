//! `skep stack rm` and `down`: remove the objects of stacks. Volumes stay by default, and so does whatever others have added.

use std::{collections::BTreeSet, process::ExitCode};

use anyhow::ensure;
use clap::Args;
use skep_api::stack::member_name;
use skep_client::Context;
use skep_deploy::stack::{self, RemoveOptions, Scope, Services};

use super::target::{Enabled, Locator};
use crate::{
    args::{plan::PlanOutput, wait::WaitArgs, write::DryRunArgs},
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
    /// For `down` in the project's directory: also remove the services that the files no longer have
    #[arg(long)]
    remove_orphans: bool,
    /// Do not wait until the pods have ended
    #[arg(short, long)]
    detach: bool,
    #[command(flatten)]
    wait: WaitArgs,
    #[command(flatten)]
    dry_run: DryRunArgs,
    #[command(flatten)]
    output: PlanOutput,
    /// Then copy the volumes that skep has created into Docker volumes, and start what --adopt has stopped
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
    let json = args.output.context(ctx, args.dry_run)?;
    let ctx = json.as_ref().unwrap_or(ctx);
    let mut stacks = Vec::new();
    for word in args.stacks.chunks(1) {
        let target = at.find(ctx, word).await?;
        ensure!(
            target.is_named,
            "{} is a service, and only whole stacks are removed: use `stop`, or take it out of the file and run `up --remove-orphans`",
            word[0]
        );
        stacks.push((target.stack, Scope::default()));
    }
    if stacks.is_empty() {
        let target = at.find(ctx, &[]).await?;
        // Without the files, nothing bounds what is erased.
        let project = if args.volumes {
            at.enabled(ctx, &target).await?
        } else {
            at.enabled_if_valid(ctx, &target).await
        };
        let scope = match project {
            Some(project) => scope(
                &project,
                &Services::read_any(ctx, &target.stack).await?,
                args.remove_orphans,
            ),
            None => Scope::default(),
        };
        stacks.push((target.stack, scope));
    }
    let mut failures = Failures::default();
    for (stack, scope) in stacks {
        failures.keep(run(args, (&stack, scope), at, ctx).await);
    }
    Ok(failures.exit_code())
}

/// As Compose does, `down` takes only the services that the files enable, and only their volumes.
fn scope(project: &Enabled, deployed: &Services<'_>, removes_orphans: bool) -> Scope {
    let enabled = project.services();
    let known = BTreeSet::from_iter(project.outline.services().map(member_name));
    let names = deployed.all().iter().map(|service| service.name().to_owned());
    let stays = |name: &String| !enabled.contains(name) && (known.contains(name) || !removes_orphans);
    Scope {
        untouched: names.filter(stays).chain(&known - &enabled).collect(),
        volumes: Some(project.loaded.project.claim_names()),
        ..Scope::default()
    }
}

async fn run(
    args: &RemoveArgs,
    (stack, scope): (&str, Scope),
    at: &Locator,
    ctx: &Context,
) -> anyhow::Result<()> {
    if args.hand_back {
        // A stack's name has no `_`, which its project's may.
        let files = at
            .project
            .read(&at.file, None, |_| {})
            .and_then(|files| files.load(""));
        let own = files.ok().filter(|loaded| loaded.default_name() == stack);
        let project = own.as_ref().map_or(stack, |loaded| loaded.project.name());
        return stack::hand_back(ctx, stack, project).await;
    }
    let options = RemoveOptions {
        volumes: args.volumes,
        detach: !args.wait.is_on_or(!args.detach),
        dry_run: args.dry_run.is_on(),
        may_be_absent: args.stacks.is_empty(),
        scope,
        ..RemoveOptions::default()
    };
    let advice = format!("run the command again to remove the rest of {stack}");
    args.wait
        .timeout
        .limit(stack::remove(ctx, stack, options), &advice)
        .await
}
