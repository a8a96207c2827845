//! [`Trouble`]: the one answer to "what is wrong at this site?", for the status, the dashboard and receivers.

use std::collections::BTreeMap;

use serde::Serialize;
use skep_api::{Time, duration::human};
use skep_deploy_pull_plan::{
    short_revision,
    site::{Details, SiteFinding},
};
use skep_observe_verdict::{Code, Finding, Subject};

use super::{Plan, Site, Sites};

/// The worst problem of a site.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Trouble {
    /// The problem's severity.
    pub level: Level,
    /// Its deepest cause, in one line. Sites with the same fault have the same text.
    pub cause: String,
}

/// The worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub enum Level {
    /// Its release has failed, or it has a critical finding.
    Failing,
    /// Nothing is known of it now.
    Overdue,
    /// It can wait.
    Degraded,
}

impl Plan {
    /// `None` for a site that is well, is on its way to a release, or has never reported.
    pub fn trouble(&self, site: &Site, now: Time) -> Option<Trouble> {
        let report = &site.report;
        let Details {
            findings,
            drift,
            suspended,
            cause,
            gaps,
            ..
        } = &report.details;
        let critical = findings.iter().find(|finding| finding.is_critical());
        let is_of_machine = |finding: &&SiteFinding| {
            ["cluster", "server", "node"].contains(&finding.subject.split('/').next().unwrap_or_default())
        };
        let lasting = findings
            .iter()
            .filter(|finding| {
                finding.code != Code::ApplicationFailing.name() || report.health != "Installing"
            })
            .find(|finding| finding.code != Code::WorkloadStarting.name());
        let (level, cause) = if self.has_failed(site) || cause.is_some() && critical.is_some() {
            let crashes = format!("a container has crashed {} times", report.crashes);
            let texts = [
                critical.filter(is_of_machine).map(title),
                cause.as_ref().map(|cause| cause.summary.clone()),
                Some(report.rejection.clone()),
                report
                    .has_failed()
                    .then(|| format!("{}: {}", report.health, report.problem)),
            ];
            (
                Level::Failing,
                texts
                    .into_iter()
                    .flatten()
                    .find(|text| !text.is_empty())
                    .unwrap_or(crashes),
            )
        } else if site.is_overdue(now) {
            (Level::Overdue, "no report in time".to_owned())
        } else if let Some(finding) = critical {
            (Level::Failing, title(finding))
        } else if site.is_shared {
            (Level::Degraded, "two clusters report under one name".to_owned())
        } else if let Some(cause) = cause {
            (Level::Degraded, cause.summary.clone())
        } else if let Some((application, objects)) = drift.first_key_value() {
            (
                Level::Degraded,
                format!("drift in {application}: {}", objects.join(", ")),
            )
        } else if let Some(finding) = lasting {
            (Level::Degraded, title(finding))
        } else if let Some(application) = suspended.first() {
            (Level::Degraded, format!("{application} is suspended"))
        } else {
            (Level::Degraded, gaps.first()?.clone())
        };
        Some(Trouble {
            level,
            cause: one_line(&cause),
        })
    }

    /// The names of the sites with each trouble: the worst first, and then the most common.
    pub fn troubles<'a>(
        &self,
        sites: impl IntoIterator<Item = (&'a String, &'a Site)>,
        now: Time,
    ) -> Vec<(Trouble, Vec<&'a str>)> {
        let mut groups: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (name, site) in sites {
            if let Some(trouble) = self.trouble(site, now) {
                groups.entry(trouble).or_default().push(name.as_str());
            }
        }
        let mut groups = Vec::from_iter(groups);
        groups.sort_by_key(|(trouble, names)| (trouble.level, std::cmp::Reverse(names.len())));
        groups
    }

    /// For the verdict of a server that watches the channel with this name, in this directory.
    pub fn findings(&self, sites: &Sites, (channel, directory): (&str, &str), now: Time) -> Vec<Finding> {
        let status = format!("skep fleet status --channel {directory}");
        let mut findings = Vec::new();
        if self.progress(sites, now).is_halted {
            let reason = self
                .halt
                .as_ref()
                .map_or("too many sites have failed", |halt| &halt.reason);
            let problem = format!(
                "channel {channel}: {} is halted: {reason}",
                short_revision(self.latest())
            );
            findings.push(Finding::new(
                Code::RolloutHalted,
                Subject::Channel(channel),
                problem,
                &status,
            ));
        }
        for (name, site) in sites {
            let Some(Trouble { level, cause }) = self.trouble(site, now) else {
                continue;
            };
            // A receiver hears only of new findings, so another fault at a failing site has to be one.
            let theirs = site
                .report
                .details
                .findings
                .iter()
                .find(|finding| one_line(&title(finding)) == cause);
            let (code, cause) = match level {
                Level::Failing => (Code::SiteFailing, cause),
                Level::Degraded => (Code::SiteDegraded, cause),
                Level::Overdue => (
                    Code::SiteOverdue,
                    format!("no report for more than {}", human(site.silence_max())),
                ),
            };
            let problem = format!("site {name} of {channel}: {cause}");
            let mut finding = Finding::new(
                code,
                Subject::Site(channel, name),
                problem,
                format!("{status} --site {name}"),
            );
            finding.of_part(theirs.map_or("", |theirs| &theirs.code));
            findings.push(finding);
        }
        findings
    }
}

/// A machine's name differs from site to site.
fn title(finding: &SiteFinding) -> String {
    match finding.subject.split_once('/') {
        Some(("node" | "server", _)) | None => {
            let meaning = Code::parse(&finding.code).map_or("", |code| code.entry().0);
            let sentence = meaning.split_inclusive(". ").next().unwrap_or_default();
            format!("{}: {}", finding.code, sentence.trim_end_matches(['.', ' ']))
        }
        Some(_) => format!("{} {}", finding.code, finding.subject),
    }
}

/// A site's text must not pass for another row.
pub fn one_line(text: &str) -> String {
    let words = text
        .split(|c: char| c.is_whitespace() || c.is_control())
        .filter(|word| !word.is_empty());
    Vec::from_iter(words).join(" ")
}
