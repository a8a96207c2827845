//! `skep bundle install`: shows the plan, asks, and installs.

use std::{
    io::{self, IsTerminal},
    path::PathBuf,
};

use anyhow::ensure;
use clap::Args;
use skep_client::Context;
use skep_deploy::{
    app::check_name,
    bundle::{self, SiteOptions},
};

use super::TrustArgs;
use crate::{
    args::{
        consent::ConsentArgs,
        {plan::PlanOutput, write::DryRunArgs},
    },
    commands::app::{ProgressArgs, PruneArgs},
};

#[derive(Args, Debug)]
#[command(mut_arg("dry_run", |arg| arg.help("Only show what would change, and whether the disks have enough space")))]
pub(super) struct InstallArgs {
    /// The bundle's file
    bundle: PathBuf,
    #[command(flatten)]
    trust: TrustArgs,
    #[command(flatten)]
    dry_run: DryRunArgs,
    #[command(flatten)]
    output: PlanOutput,
    #[command(flatten)]
    wait: ProgressArgs,
    #[command(flatten)]
    prune: PruneArgs,
    /// The application that this is a release of [default: the one whose bundles have this name but for a version, and an object in common]
    #[arg(long, value_name = "NAME", value_parser = check_name)]
    app: Option<String>,
    /// Roll back to the deployed release if this one fails
    #[arg(long)]
    rollback_on_failure: bool,
    /// Bring the images only to this node now; others fetch them when a pod needs them. Can be repeated
    #[arg(long = "node", value_name = "NAME", value_delimiter = ',')]
    nodes: Vec<String>,
    /// A values file that overrides those of a chart in the bundle, and is remembered for later ones; can be repeated
    #[arg(long, value_name = "[RELEASE:]FILE")]
    values: Vec<String>,
    /// A file of partial objects that are merged into the manifests, and remembered for later bundles; can be repeated
    #[arg(long = "patch", value_name = "FILE")]
    patches: Vec<String>,
    /// Forget the remembered values and patches, where none are given now
    #[arg(long)]
    reset_values: bool,
    /// Do not prompt for confirmation; the prompt appears only on a terminal
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    consent: ConsentArgs,
}

pub(super) async fn run(args: InstallArgs, ctx: &Context) -> anyhow::Result<()> {
    let bundle = args.trust.open(ctx, &args.bundle)?;
    let json = args.output.context(ctx, args.dry_run)?;
    let ctx = json.as_ref().unwrap_or(ctx);
    let mut options = args.wait.options(&args.prune, args.dry_run.is_on());
    options.roll_back = args.rollback_on_failure;
    options.consent = args.consent.consent();
    let site = SiteOptions {
        app: args.app,
        values: args.values,
        patches: args.patches,
        reset_values: args.reset_values,
    };
    let request = bundle::request(&bundle, &site)?;
    let confirmation = confirm(!args.yes && !args.dry_run.is_on());
    bundle::install(ctx, (&bundle, request), (&options, &args.nodes), confirmation).await
}

async fn confirm(is_wanted: bool) -> anyhow::Result<()> {
    if !is_wanted || !io::stdin().is_terminal() {
        return Ok(());
    }
    eprint!("Install? [y/N] ");
    let answer = tokio::task::spawn_blocking(|| io::stdin().lines().next().transpose()).await??;
    ensure!(
        matches!(
            answer.unwrap_or_default().trim().to_lowercase().as_str(),
            "y" | "yes"
        ),
        "nothing was installed"
    );
    Ok(())
}
