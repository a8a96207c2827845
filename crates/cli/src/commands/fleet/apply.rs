//! `skep fleet apply`: one release to many clusters. A wave starts once the one before it is ready.

use std::process::ExitCode;

use anyhow::ensure;
use clap::Args;
use skep_client::{Context, errors::one_line};
use skep_deploy::{
    fleet::{self, Member, Tally},
    release::InstallOptions,
};

use super::{WaveArgs, members::MemberArgs, release::ReleaseArgs};
use crate::{
    args::{wait::TimeoutArgs, write::DryRunArgs},
    commands::app::PruneArgs,
    output,
};

#[derive(Args, Debug)]
#[command(mut_arg("dry_run", |arg| arg.help("Only show the waves")))]
#[command(mut_arg("timeout", |arg| arg.default_value("10m").help("How long a cluster has to answer, and to get each workload ready; 0 for no limit")))]
pub(super) struct ApplyArgs {
    #[command(flatten)]
    release: ReleaseArgs,
    #[command(flatten)]
    members: MemberArgs,
    /// Apply to every context in the config file
    #[arg(long, conflicts_with = "selector")]
    all: bool,
    #[command(flatten)]
    waves: WaveArgs,
    /// Start no further wave once more clusters than this have failed
    #[arg(long, value_name = "COUNT", default_value_t = 0)]
    max_failures: usize,
    #[command(flatten)]
    timeout: TimeoutArgs,
    #[command(flatten)]
    prune: PruneArgs,
    #[command(flatten)]
    consent: crate::args::consent::ConsentArgs,
    /// Roll a cluster that fails back to its deployed release
    #[arg(long)]
    rollback_on_failure: bool,
    #[command(flatten)]
    dry_run: DryRunArgs,
}

pub(super) async fn run(args: &ApplyArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    ensure!(
        args.all || args.members.narrows(ctx),
        "select clusters with -l, such as -l env=test, or pass --all"
    );
    let members = args.members.select(ctx)?;
    let release = args.release.read(ctx)?;
    let reachable = reachable(&args.members, &members).await;
    let options = fleet::Options {
        waves: args.waves.sizes.clone(),
        max_failures: args.max_failures,
        parallel: args.members.parallel.into(),
        install: InstallOptions {
            wait: true,
            timeout: args.timeout.finite(),
            pruning: args.prune.pruning(),
            is_pull: false,
            skips_unchanged: false,
            roll_back: args.rollback_on_failure,
            restores_data: false,
            quiet: true,
            dry_run: false,
            consent: args.consent.unattended(),
        },
        dry_run: args.dry_run.is_on(),
    };
    let Tally { ready, failed } = fleet::roll_out(&options, &release, &reachable, print_line).await;
    if args.dry_run.is_on() {
        return Ok(ExitCode::SUCCESS);
    }
    let unreachable = members.len() - reachable.len();
    let untouched = reachable.len() - ready - failed;
    print_line(&format!(
        "{ready} ready, {failed} failed, {unreachable} unreachable, {untouched} not started"
    ));
    if ready == members.len() {
        return Ok(ExitCode::SUCCESS);
    }
    print_line(if args.rollback_on_failure {
        "Clusters that are ready keep this release. Run the command again to continue."
    } else {
        "Nothing is rolled back. Run the command again to continue."
    });
    Ok(ExitCode::FAILURE)
}

/// A cluster that is switched off is in no wave: it would pass for a canary, or hold up the others.
async fn reachable<'a>(args: &MemberArgs, members: &'a [Member]) -> Vec<&'a Member> {
    let answers = args.join(members.iter().map(|member| args.reach(member))).await;
    let mut reachable = Vec::new();
    for (member, answer) in members.iter().zip(answers) {
        match answer {
            Ok(_) => reachable.push(member),
            Err(error) => print_line(&format!("{}: unreachable: {}", member.name, one_line(&error))),
        }
    }
    reachable
}

/// A closed output must not end a rollout halfway.
fn print_line(line: &str) {
    output::write(&format!("{line}\n")).ok();
}
