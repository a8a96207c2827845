//! `skep fleet publish`: rehearses a bundle, and puts it into a channel.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Write as _,
    path::PathBuf,
    process::ExitCode,
    time::Duration,
};

use anyhow::ensure;
use clap::Args;
use serde_json::json;
use skep_api::duration;
use skep_client::Context;
use skep_deploy_fleet::{Channel, gate::Rollout, rehearsal::Fit};
use skep_deploy_pull_plan::short_revision;

use super::{WaveArgs, some_of};
use crate::{args::write::DryRunArgs, commands::bundle::TrustArgs, output};

/// Further groups of sites are only counted; `-o json` has all.
const GROUPS_MAX: usize = 20;

#[derive(Args, Debug)]
#[command(mut_arg("dry_run", |arg| arg.help("Only rehearse; the exit code is 1 if the release would fail at a site")))]
pub(super) struct PublishArgs {
    /// The channel's directory; it is created if it is missing
    channel: PathBuf,
    /// The bundle; the channel's last one again only changes the waves and gates
    bundle: PathBuf,
    #[command(flatten)]
    trust: TrustArgs,
    /// Sites that form a wave before the others
    #[arg(long, value_name = "SITES", value_delimiter = ',')]
    first: Vec<String>,
    #[command(flatten)]
    waves: WaveArgs,
    /// Halt once more sites than this have failed
    #[arg(long, value_name = "COUNT", default_value_t = 0)]
    max_failures: usize,
    /// How long each site of a wave has to report that it is healthy
    #[arg(long, value_name = "DURATION", default_value = "1m", value_parser = duration::parse)]
    min_healthy: Duration,
    /// A site has failed once a container has crashed more often than this within a day
    #[arg(long, value_name = "COUNT", default_value_t = Rollout::MAX_RESTARTS)]
    max_restarts: usize,
    /// Let no site skip this release, as it migrates data
    #[arg(long)]
    required: bool,
    /// Publish also if the rehearsal fails at some sites
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    dry_run: DryRunArgs,
    /// Print the rehearsal for programs, with every site
    #[arg(short, long, value_name = "FORMAT", value_parser = ["json"], requires = "dry_run")]
    output: Option<String>,
}

pub(super) async fn run(args: PublishArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let bundle = args.trust.open(ctx, &args.bundle)?;
    bundle.verify(ctx.meter("verified")).await?;
    let rollout = Rollout {
        first: Vec::from_iter(BTreeSet::from_iter(args.first)),
        waves: args.waves.sizes,
        max_failures: args.max_failures,
        min_healthy_seconds: args.min_healthy.as_secs(),
        max_restarts: Some(args.max_restarts),
    };
    let is_dry_run = args.dry_run.is_on();
    let channel = if is_dry_run {
        Channel::open(&args.channel)?
    } else {
        Channel::create(&args.channel)?
    };
    let mut release = channel.entry_for(&bundle, &rollout).await?;
    release.is_required = args.required;
    let (is_new, has_sites) =
        channel.view(|plan, sites| (plan.latest() != release.revision, !sites.is_empty()))?;
    let revision = short_revision(&release.revision);
    if is_new || is_dry_run {
        let answers = channel.rehearse(&bundle, |done, all| {
            if done % 250 == 0 {
                ctx.note(format_args!("rehearsed on {done} of {all} sites"));
            }
        })?;
        let fits = !answers.keys().any(|fit| matches!(fit, Fit::Fails(_)));
        if args.output.is_some() {
            let groups = answers.iter().map(|(fit, sites)| {
                let (answer, reasons) = words(fit);
                json!({"answer": answer, "reasons": reasons, "sites": sites})
            });
            output::write_data(&output::json(
                &json!({"release": release.revision, "groups": Vec::from_iter(groups)}),
            )?)?;
        } else if is_dry_run {
            output::write(&text(&answers))?;
        } else {
            text(&answers).lines().for_each(|line| ctx.note(line));
        }
        if is_dry_run {
            return Ok(u8::from(!fits).into());
        }
        ensure!(
            fits || args.force,
            "{revision} is not published: correct it, keep these sites back with `skep fleet site --hold`, or pass --force"
        );
    }
    channel.publish(&bundle, release, rollout, ctx.meter("copied"))?;
    if !has_sites {
        ctx.warn(format_args!(
            "the channel {} has no site yet: `skep fleet enroll` adds one",
            channel.name()
        ));
    }
    let directory = args.channel.display();
    output::write(&format!(
        "{revision} is published: `skep fleet status --channel {directory}` shows its progress\n"
    ))?;
    Ok(ExitCode::SUCCESS)
}

fn words(fit: &Fit) -> (&'static str, Vec<&str>) {
    match fit {
        Fit::Fails(reasons) => ("fails", reasons.iter().map(String::as_str).collect()),
        Fit::Unknown(reason) => ("unknown", vec![reason]),
        Fit::Fits => ("fits", Vec::new()),
    }
}

fn text(answers: &BTreeMap<Fit, BTreeSet<String>>) -> String {
    if answers.is_empty() {
        return String::new();
    }
    let count = |wanted| {
        answers
            .iter()
            .filter(|(fit, _)| words(fit).0 == wanted)
            .map(|(_, sites)| sites.len())
            .sum::<usize>()
    };
    let mut text = format!(
        "Rehearsal: {} fit, {} would fail, {} unknown\n",
        count("fits"),
        count("fails"),
        count("unknown")
    );
    let mut groups = Vec::from_iter(answers.iter().filter(|(fit, _)| **fit != Fit::Fits));
    groups.sort_by_key(|(fit, sites)| (words(fit).0, std::cmp::Reverse(sites.len())));
    for (fit, sites) in groups.iter().take(GROUPS_MAX) {
        let (answer, reasons) = words(fit);
        let names = some_of(sites.iter().map(String::as_str));
        writeln!(text, "  {answer:<7}  {names}: {}", reasons.join("; ")).expect("a string takes all text");
    }
    if groups.len() > GROUPS_MAX {
        writeln!(
            text,
            "  and {} more groups: --dry-run -o json has all",
            groups.len() - GROUPS_MAX
        )
        .expect("a string takes all text");
    }
    text
}
