//! `skep fleet status --channel`: a row for each site, from its last report.

use std::path::Path;

use serde_json::{Value, json};
use skep_api::duration;
use skep_deploy::fleet::channel::{Channel, Plan, Progress, Site, Sites, Step};
use skep_deploy_pull_plan::short_revision;

use crate::{
    commands::ca::now,
    output::{self, Table},
};

/// Prints the status. True if there are sites, and each has passed the gate with the last release.
pub(super) fn show(directory: &Path, format: Option<&str>) -> anyhow::Result<bool> {
    let (plan, sites) = Channel::open(directory)?.read()?;
    let progress = plan.progress(&sites);
    let rows = sites.iter().map(|(name, site)| json!({ "name": name, "step": plan.step(site), "received": site.received, "isShared": site.is_shared, "report": site.report }));
    let document = json!({ "release": plan.latest(), "stable": plan.stable, "progress": progress, "sites": Vec::from_iter(rows) });
    match format {
        Some("yaml") => output::write_data(&output::yaml(&document)?)?,
        Some(_) => output::write_data(&output::json(&document)?)?,
        None => output::write(&text(&plan, &sites, progress))?,
    }
    Ok(!sites.is_empty() && progress.healthy == sites.len())
}

/// The parts of the text, for the dashboard.
pub(crate) fn page(directory: &Path) -> anyhow::Result<Value> {
    let (plan, sites) = Channel::open(directory)?.read()?;
    let progress = plan.progress(&sites);
    let rows = sites.iter().map(|(name, site)| {
        json!({ "name": name, "step": plan.step(site), "cells": cells(site), "notes": notes(&plan, site) })
    });
    Ok(json!({
        "summary": summary(&plan, &sites, progress),
        "progress": progress,
        "waves": plan.waves(&sites),
        "sites": Vec::from_iter(rows),
    }))
}

fn text(plan: &Plan, sites: &Sites, progress: Progress) -> String {
    let mut table = Table::new([
        "SITE", "STEP", "RELEASE", "HEALTH", "VERSION", "NODES", "REPORTED",
    ]);
    let mut below = String::new();
    for (name, site) in sites {
        let [release, health, version, nodes, reported] = cells(site);
        let step = format!("{:?}", plan.step(site));
        table.push([unbroken(name), step, release, health, version, nodes, reported]);
        below.extend(notes(plan, site).iter().map(|note| format!("{name}: {note}\n")));
    }
    format!("{}\n{below}{}\n", table.render(), summary(plan, sites, progress))
}

fn cells(Site { report, received, .. }: &Site) -> [String; 5] {
    // The health is that of the release that runs in its place.
    let rejected = if report.rejection.is_empty() {
        ""
    } else {
        " (rejected)"
    };
    let cells = [
        short_revision(&report.revision) + rejected,
        report.health.clone(),
        report.version.clone(),
        String::from_iter(received.map(|_| format!("{}/{}", report.ready_nodes, report.nodes))),
        received.map_or_else(
            || "never".to_owned(),
            |time| format!("{} ago", duration::human(now().since(time))),
        ),
    ];
    cells.map(|cell| {
        if cell.is_empty() {
            "-".to_owned()
        } else {
            unbroken(&cell)
        }
    })
}

fn notes(plan: &Plan, site: &Site) -> Vec<String> {
    let mut notes = Vec::new();
    if site.is_shared {
        notes.push(
            "two clusters report under this name: give each a name and a new token with `skep fleet enroll`",
        );
    }
    if !site.report.problem.is_empty() {
        notes.push(&site.report.problem);
    } else if plan.step(site) == Step::Installing && site.report.revision != plan.latest() {
        notes.push("downloads or applies the release, and reports again afterwards; or it is off");
    }
    notes.into_iter().map(unbroken).collect()
}

fn summary(
    plan: &Plan,
    sites: &Sites,
    Progress {
        wave,
        waves,
        free,
        healthy,
        failed,
        is_halted,
    }: Progress,
) -> String {
    let release = short_revision(plan.latest());
    let is_awaited = |site: &Site| matches!(plan.step(site), Step::Installing | Step::Proving);
    let awaited = sites.values().filter(|site| is_awaited(site)).count();
    match sites.len() {
        _ if release.is_empty() => "The channel has no release: `skep fleet publish` adds one.".to_owned(),
        0 => "The channel has no site: `skep fleet enroll` adds one.".to_owned(),
        all if healthy == all => format!("{release} is healthy on all {all} sites."),
        _ if is_halted => format!(
            "{release} is halted in wave {wave} of {waves}, with {failed} failed: publish a corrected bundle, or this one with --max-failures."
        ),
        all => format!(
            "{release} is in wave {wave} of {waves}: {healthy} of {all} healthy, {failed} failed, {awaited} awaited, free places: {free}."
        ),
    }
}

/// A site's text must not pass for another row.
fn unbroken(text: &str) -> String {
    Vec::from_iter(text.split_whitespace()).join(" ")
}
