//! `skep fleet halt`, `resume`, `withdraw` and `site`.

use std::{path::PathBuf, time::Duration};

use anyhow::ensure;
use clap::{ArgGroup, Args};
use skep_api::duration;
use skep_deploy_fleet::{Channel, channel::now, gate::Step};
use skep_deploy_pull_plan::short_revision;

use super::{author, some_of};
use crate::output;

#[derive(Args, Debug)]
pub(super) struct ChannelArgs {
    /// The channel's directory
    channel: PathBuf,
}

#[derive(Args, Debug)]
pub(super) struct HaltArgs {
    /// The channel's directory
    channel: PathBuf,
    /// For the status
    #[arg(long, value_name = "TEXT")]
    reason: Option<String>,
}

#[derive(Args, Debug)]
#[command(group = ArgGroup::new("change").args(["hold", "pin", "follow", "overdue"]).multiple(true).required(true))]
pub(super) struct SiteArgs {
    /// The channel's directory
    channel: PathBuf,
    /// The sites
    #[arg(required = true, value_name = "SITE")]
    sites: Vec<String>,
    /// Keep them on the release that they have
    #[arg(long, conflicts_with_all = ["pin", "follow"])]
    hold: bool,
    /// Give them this release now, and no other: NAME or NAME@ID
    #[arg(long, value_name = "RELEASE", conflicts_with = "follow")]
    pin: Option<String>,
    /// End a hold or a pin
    #[arg(long)]
    follow: bool,
    /// How long they may be silent, such as 3d; 0 for three intervals, or 30 days by stick
    #[arg(long, value_name = "DURATION", value_parser = days_or_less)]
    overdue: Option<Duration>,
}

pub(super) fn days_or_less(text: &str) -> Result<Duration, clap::Error> {
    duration::parse_with(text, &[("d", 86_400.0)])
        .map_err(|why| clap::Error::raw(clap::error::ErrorKind::InvalidValue, why))
}

pub(super) fn halt(args: &HaltArgs) -> anyhow::Result<()> {
    let reason = format!(
        "{} has halted it{}",
        author(),
        String::from_iter(args.reason.iter().map(|why| format!(": {why}")))
    );
    let release = Channel::open(&args.channel)?.steer(|plan, _| {
        plan.halt(reason, now())?;
        Ok(short_revision(plan.latest()))
    })?;
    output::write(&format!(
        "{release} is halted. A site that has fetched it, also on a stick, installs it unless it reports first.\n"
    ))
}

pub(super) fn resume(args: &ChannelArgs) -> anyhow::Result<()> {
    let line = Channel::open(&args.channel)?.steer(|plan, sites| {
        let release = short_revision(plan.latest());
        if !plan.releases.is_empty() && !plan.progress(sites, now()).is_halted {
            return Ok(format!("{release} is not halted"));
        }
        plan.resume(sites)?;
        Ok(match plan.excused.len() {
            0 => format!("{release} goes on"),
            _ => format!(
                "{release} goes on, although it has failed at {}",
                some_of(plan.excused.iter().map(String::as_str))
            ),
        })
    })?;
    output::write(&format!("{line}\n"))
}

pub(super) fn withdraw(args: &ChannelArgs) -> anyhow::Result<()> {
    let text = Channel::open(&args.channel)?.steer(|plan, sites| {
        let revision = plan.withdraw(now())?;
        let mut text = format!("{} is withdrawn\n", short_revision(&revision));
        let installing = sites
            .iter()
            .filter(|(_, site)| site.report.installing == revision);
        let installing = Vec::from_iter(installing.map(|(name, _)| name.as_str()));
        if !installing.is_empty() {
            text += &format!(
                "It is being installed at {}: a new bundle takes its place there.\n",
                some_of(installing.into_iter())
            );
        }
        let running = sites
            .iter()
            .filter(|(_, site)| plan.step(site) == Step::Withdrawn && site.report.rejection.is_empty());
        let running = Vec::from_iter(running.map(|(name, _)| name.as_str()));
        if !running.is_empty() {
            text += &format!(
                "It still runs at {}: to go back there, publish a new bundle with the old content.\n",
                some_of(running.into_iter())
            );
        }
        Ok(text)
    })?;
    output::write(&text)
}

pub(super) fn sites(args: &SiteArgs) -> anyhow::Result<()> {
    let channel = Channel::open(&args.channel)?;
    args.sites
        .iter()
        .try_for_each(|name| channel.site(name).map(drop))?;
    let mut pinned = String::new();
    if let Some(text) = &args.pin {
        pinned = channel.view(|plan, sites| plan.pin_for(text, &args.sites, sites).map(str::to_owned))??;
        channel.bundle(&pinned)?;
    }
    ensure!(
        args.overdue
            .is_none_or(|time| time.is_zero() || time.as_secs() > 0),
        "--overdue is at least 1s, or 0"
    );
    for name in &args.sites {
        let line = channel.update(name, |site| {
            if args.hold || args.follow || args.pin.is_some() {
                site.is_held = args.hold;
                site.pinned.clone_from(&pinned);
            }
            site.overdue_seconds = args.overdue.map_or(site.overdue_seconds, |time| time.as_secs());
            let course = match &site.pinned[..] {
                "" if site.is_held => "is held".to_owned(),
                "" => "follows the channel".to_owned(),
                pinned => format!("is pinned to {}", short_revision(pinned)),
            };
            Ok(format!(
                "{name} {course}, and is overdue after {}\n",
                duration::human(site.silence_max())
            ))
        })?;
        output::write(&line)?;
    }
    Ok(())
}
