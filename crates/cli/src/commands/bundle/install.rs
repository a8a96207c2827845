//! `skep bundle install`: shows the plan, asks, and installs.

use std::{
    io::{self, IsTerminal},
    path::PathBuf,
    time::Duration,
};

use anyhow::ensure;
use clap::Args;
use skep_client::Context;
use skep_deploy::bundle::{InstallOptions, install};

use super::TrustArgs;
use crate::duration;

#[derive(Args, Debug)]
pub(super) struct InstallArgs {
    /// The bundle's file
    bundle: PathBuf,
    #[command(flatten)]
    trust: TrustArgs,
    /// Only show what would change, and whether the disks have room
    #[arg(long)]
    dry_run: bool,
    /// Wait until workloads are ready and jobs complete; --wait=false does not
    #[arg(long, num_args = 0..=1, require_equals = true, default_value_t = true, default_missing_value = "true",
          action = clap::ArgAction::Set, hide_default_value = true)]
    wait: bool,
    /// How long to wait for each workload, and for a lost connection; 0 for no limit
    #[arg(long, value_name = "DURATION", value_parser = duration::parse, default_value = "10m")]
    timeout: Duration,
    /// Delete the claims that a chart's new revision no longer has, with their data
    #[arg(long)]
    delete_claims: bool,
    /// Print only progress, warnings and errors
    #[arg(short, long)]
    quiet: bool,
    /// Bring the images only to this node now; others fetch them when a pod needs them. Can be repeated
    #[arg(long = "node", value_name = "NAME", value_delimiter = ',')]
    nodes: Vec<String>,
    /// A values file that overrides those of a chart in the bundle, and is remembered for later ones; can be repeated
    #[arg(long, value_name = "[RELEASE:]FILE")]
    values: Vec<String>,
    /// Forget the remembered values of the releases that get none now
    #[arg(long)]
    reset_values: bool,
    /// Do not ask before the installation; only a terminal is asked
    #[arg(short, long)]
    yes: bool,
}

pub(super) async fn run(args: InstallArgs, ctx: &Context) -> anyhow::Result<()> {
    let bundle = args.trust.open(ctx, &args.bundle)?;
    let options = InstallOptions {
        dry_run: args.dry_run,
        wait: args.wait,
        timeout: args.timeout,
        delete_claims: args.delete_claims,
        quiet: args.quiet,
        nodes: args.nodes,
        values: args.values,
        reset_values: args.reset_values,
    };
    install(ctx, &bundle, &options, confirm(!args.yes && !args.dry_run)).await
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
