//! `skep fleet status --channel`: the sites by their last reports, and grouped by their causes.

use std::path::Path;

use serde_json::{Value, json};
use skep_api::{Time, duration::human};
use skep_deploy_fleet::{
    Channel,
    channel::now,
    gate::{Asked, Level, Plan, Progress, Site, Sites, Step, one_line},
};
use skep_deploy_pull_plan::{short_revision, site::RequestState};

use super::some_of;
use crate::output::{self, Table};

/// The sites to show.
#[derive(Clone, Copy)]
pub(super) enum Scope<'a> {
    All,
    Problems,
    Site(&'a str),
}

/// A channel at one time.
struct Status<'a> {
    channel: &'a Channel,
    plan: &'a Plan,
    sites: &'a Sites,
    progress: Progress,
    now: Time,
}

/// Prints the status. True if there are sites, none is failing or overdue, and each that is not held has passed the gate.
pub(super) fn show(directory: &Path, scope: Scope<'_>, format: Option<&str>) -> anyhow::Result<bool> {
    let channel = Channel::open(directory)?;
    if let Scope::Site(name) = scope {
        channel.site(name)?;
    }
    Status::of(&channel, |status| {
        let Status { plan, now, .. } = *status;
        let is_shown = |(name, site): &(&String, &Site)| match scope {
            Scope::All => true,
            Scope::Problems => plan.trouble(site, now).is_some(),
            Scope::Site(wanted) => *name == wanted,
        };
        let shown = Vec::from_iter(status.sites.iter().filter(is_shown));
        match format {
            Some("yaml") => output::write_data(&output::yaml(&status.document(&shown))?)?,
            Some(_) => output::write_data(&output::json(&status.document(&shown))?)?,
            None => output::write(&status.text(&shown, matches!(scope, Scope::Site(_))))?,
        }
        let is_well = |site: &Site| {
            matches!(plan.step_at(site, now), Step::Healthy | Step::Held)
                && plan
                    .trouble(site, now)
                    .is_none_or(|trouble| trouble.level == Level::Degraded)
        };
        Ok(match scope {
            Scope::Site(_) => shown.iter().all(|(_, site)| is_well(site)),
            _ => !status.sites.is_empty() && status.sites.values().all(is_well),
        })
    })
}

/// The parts of the text, for the dashboard.
pub(crate) fn page(directory: &Path) -> anyhow::Result<Value> {
    Status::of(&Channel::open(directory)?, |status| {
        let Status { plan, sites, now, .. } = *status;
        let rows = sites.iter().map(|(name, site)| {
            let level = plan.trouble(site, now).map(|trouble| trouble.level);
            json!({ "name": name, "step": plan.step_at(site, now), "level": level, "cells": status.cells(site), "notes": status.notes(site), "hasCopy": site.copy.is_some() })
        });
        Ok(json!({
            "summary": status.summary(),
            "progress": status.progress,
            "waves": plan.waves(sites),
            "causes": status.causes(&Vec::from_iter(sites)),
            "sites": Vec::from_iter(rows),
        }))
    })
}

impl Status<'_> {
    fn of<T>(channel: &Channel, look: impl FnOnce(&Status<'_>) -> anyhow::Result<T>) -> anyhow::Result<T> {
        let now = now();
        channel.view(|plan, sites| {
            look(&Status {
                channel,
                plan,
                sites,
                progress: plan.progress(sites, now),
                now,
            })
        })?
    }

    fn document(&self, shown: &[(&String, &Site)]) -> Value {
        let plan = self.plan;
        let rows = shown.iter().map(|(name, site)| {
            let requests = site.requests.iter().map(|asked| {
                let file = asked.has_file.then(|| self.channel.result_file(name, &asked.request));
                json!({ "request": asked.request, "asked": asked.time, "outcome": asked.outcome, "file": file })
            });
            json!({
                "name": name,
                "step": plan.step_at(site, self.now),
                "trouble": plan.trouble(site, self.now),
                "received": site.received,
                "isOverdue": site.is_overdue(self.now),
                "isShared": site.is_shared,
                "isHeld": site.is_held,
                "pinned": site.pinned,
                "copied": site.copy.as_ref().map(|copy| copy.time),
                "report": site.report,
                "requests": Vec::from_iter(requests),
            })
        });
        json!({
            "release": plan.latest(),
            "stable": plan.stable,
            "progress": self.progress,
            "halt": plan.halt,
            "causes": self.causes(shown),
            "sites": Vec::from_iter(rows),
        })
    }

    /// Each with the last lines of its first site.
    fn causes(&self, shown: &[(&String, &Site)]) -> Value {
        let groups = self.plan.troubles(shown.iter().copied(), self.now).into_iter().map(|(trouble, names)| {
            let cause = self.sites[names[0]].report.details.cause.as_ref().filter(|cause| one_line(&cause.summary) == trouble.cause);
            json!({ "level": trouble.level, "cause": trouble.cause, "sites": names, "lines": cause.map_or(&[][..], |cause| &cause.lines) })
        });
        groups.collect()
    }

    fn text(&self, shown: &[(&String, &Site)], in_detail: bool) -> String {
        let mut table = Table::new([
            "SITE", "STEP", "RELEASE", "HEALTH", "VERSION", "NODES", "REPORTED",
        ]);
        let mut lines = Vec::new();
        for (name, site) in shown {
            let [release, health, version, nodes, reported] = self.cells(site);
            let step = format!("{:?}", self.plan.step_at(site, self.now));
            table.push([one_line(name), step, release, health, version, nodes, reported]);
            lines.extend(self.notes(site).iter().map(|note| format!("{name}: {note}")));
            if in_detail {
                lines.extend(self.details(name, site));
            }
        }
        let troubles = self.plan.troubles(shown.iter().copied(), self.now);
        if !in_detail && !troubles.is_empty() {
            lines.push("CAUSES (--site NAME has the details)".to_owned());
            for (trouble, names) in troubles {
                lines.push(format!(
                    "  {:<8}  {}: {}",
                    format!("{:?}", trouble.level),
                    some_of(names.into_iter()),
                    trouble.cause
                ));
            }
        }
        lines.push(self.summary());
        format!("{}\n{}\n", table.render(), lines.join("\n"))
    }

    fn ago(&self, time: Time) -> String {
        format!("{} ago", human(self.now.since(time)))
    }

    fn cells(&self, Site { report, received, .. }: &Site) -> [String; 5] {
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
            received.map_or_else(|| "never".to_owned(), |time| self.ago(time)),
        ];
        cells.map(|cell| {
            if cell.is_empty() {
                "-".to_owned()
            } else {
                one_line(&cell)
            }
        })
    }

    fn notes(&self, site: &Site) -> Vec<String> {
        let report = &site.report;
        let mut notes = Vec::new();
        if site.is_shared {
            notes.push("two clusters report under this name: give each a name and a new token with `skep fleet enroll`".to_owned());
        }
        let installing = short_revision(&report.installing);
        // The problem of a rejected release says nothing of the next one.
        if !installing.is_empty() && (report.problem.is_empty() || !report.rejection.is_empty()) {
            notes.push(format!("downloads or applies {installing}"));
        }
        if !report.problem.is_empty() {
            notes.push(report.problem.clone());
        } else if self.plan.step(site) == Step::Installing
            && installing.is_empty()
            && report.revision != self.plan.latest()
        {
            notes.push("has been offered the release, and has not reported it yet".to_owned());
        }
        if !site.passed.is_empty() && site.passed != report.revision {
            let passed = short_revision(&site.passed);
            if !report.rejection.is_empty() {
                notes.push(format!("was last healthy with {passed}"));
            } else if self.plan.step(site) == Step::Failed {
                notes.push(format!(
                    "was last healthy with {passed}, and has not rolled back: pods that were not replaced still run that"
                ));
            }
        }
        match report.crashes {
            0 => {}
            1 => notes.push("a container has crashed since the release".to_owned()),
            count => notes.push(format!("a container has crashed {count} times since the release")),
        }
        if !site.pinned.is_empty() {
            notes.push(format!("is pinned to {}", short_revision(&site.pinned)));
        }
        notes.iter().map(|note| one_line(note)).collect()
    }

    /// The lines of `--site`.
    fn details(&self, name: &str, site: &Site) -> Vec<String> {
        let details = &site.report.details;
        let mut lines = Vec::new();
        let mut section = |title: &str, items: Vec<String>| {
            if !items.is_empty() {
                lines.push(format!("\n{title}"));
                lines.extend(
                    items
                        .iter()
                        .map(|item| format!("  {}", item.replace(char::is_control, " "))),
                );
            }
        };
        let cause = details.cause.iter().flat_map(|cause| {
            [cause.summary.clone()]
                .into_iter()
                .chain(cause.lines.iter().map(|line| format!("| {line}")))
        });
        section("CAUSE", cause.collect());
        let findings = details.findings.iter().flat_map(|one| {
            [
                format!("{} ({}, {})", one.problem, one.code, one.severity),
                format!("  -> {}", one.remedy),
            ]
        });
        section("FINDINGS", findings.collect());
        let drift = details
            .drift
            .iter()
            .map(|(application, objects)| format!("{application}: {}", objects.join(", ")));
        section(
            "DRIFT",
            drift
                .chain(
                    details
                        .suspended
                        .iter()
                        .map(|application| format!("{application} is suspended")),
                )
                .collect(),
        );
        section("NOT REPORTED", details.gaps.clone());
        section(
            "REQUESTS",
            site.requests
                .iter()
                .map(|asked| self.request(name, asked))
                .collect(),
        );
        let accepts = if details.accepts.is_empty() {
            "no request".to_owned()
        } else {
            details.accepts.join(", ")
        };
        let copy = site.copy.as_ref().map_or_else(
            || "no copy".to_owned(),
            |copy| format!("copied {}", self.ago(copy.time)),
        );
        let settings = format!(
            "shares {}; {copy}; accepts {accepts}; overdue after {}",
            site.report.share.name(),
            human(site.silence_max())
        );
        section("SETTINGS", Vec::from_iter(site.received.map(|_| settings)));
        lines.push(String::new());
        lines
    }

    fn request(&self, name: &str, asked: &Asked) -> String {
        let request = &asked.request;
        let state = match &asked.outcome {
            None if asked.is_open(self.now) => "waits for the site".to_owned(),
            None => "expired".to_owned(),
            Some(_) if asked.has_file => {
                format!("Done: {}", self.channel.result_file(name, request).display())
            }
            Some(outcome) if outcome.state == RequestState::Running => "runs".to_owned(),
            Some(outcome) if !outcome.file.is_empty() => "its file is on the way".to_owned(),
            Some(outcome) => format!("{:?}: {}", outcome.state, outcome.message),
        };
        format!(
            "{} {}, by {} {}: {state}",
            request.id,
            request.errand,
            request.author,
            self.ago(asked.time)
        )
    }

    fn summary(&self) -> String {
        let Status { plan, sites, .. } = *self;
        let Progress {
            wave,
            waves,
            free,
            healthy,
            failed,
            overdue,
            is_halted,
            ..
        } = self.progress;
        let release = short_revision(plan.latest());
        let is_awaited = |site: &Site| matches!(plan.step(site), Step::Installing | Step::Proving);
        let awaited = sites.values().filter(|site| is_awaited(site)).count();
        let late = if overdue > 0 {
            format!(" Overdue: {overdue}.")
        } else {
            String::new()
        };
        match sites.len() {
            _ if release.is_empty() => {
                "The channel has no release: `skep fleet publish` adds one.".to_owned()
            }
            0 => "The channel has no site: `skep fleet enroll` adds one.".to_owned(),
            _ if is_halted => format!(
                "{release} is halted in wave {wave} of {waves}, with {failed} failed{}: publish a corrected bundle, or run `skep fleet resume` or `skep fleet withdraw`.{late}",
                String::from_iter(
                    plan.halt
                        .iter()
                        .map(|halt| format!(" ({})", one_line(&halt.reason)))
                )
            ),
            all if healthy == all => format!("{release} is healthy on all {all} sites."),
            all => format!(
                "{release} is in wave {wave} of {waves}: {healthy} of {all} healthy, {failed} failed, {awaited} awaited, free places: {free}.{late}"
            ),
        }
    }
}
