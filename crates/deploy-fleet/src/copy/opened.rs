//! [`OpenedCopy`]: all that the server of a copy needs.

use std::{fs, path::Path};

use anyhow::Context as _;
use serde::{Deserialize, Serialize};
use skep_api::{Time, duration::human};
use skep_deploy_pull_plan::site::SiteFinding;
use skep_observe_verdict::{Code, Finding, Severity, Subject};

use super::{Contents, SiteCopy};
use crate::gate::Site;

/// A copy, with the channel's record of its site.
#[derive(Debug)]
pub struct OpenedCopy {
    /// The site's name in the channel.
    pub name: String,
    /// Its objects and logs.
    pub contents: Contents,
    site: Site,
}

/// The first line of output of `skep app serve-copy`, which serves an exported copy until its standard input ends.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct CopyAccess {
    /// An `https://` URL on this machine.
    pub server: String,
    /// The server's CA certificate, in PEM.
    pub ca: String,
    /// A bearer token.
    pub token: String,
    /// See [`OpenedCopy::notice`].
    pub notice: String,
}

impl CopyAccess {
    /// The subcommand of `skep app`; its argument is the directory.
    pub const COMMAND: &str = "serve-copy";
    /// The server's Unix socket in that directory.
    pub const SOCKET: &str = "socket";
}

impl OpenedCopy {
    pub(crate) const COPY_FILE: &str = "copy.gz";
    pub(crate) const SITE_FILE: &str = "site.json";

    /// Reads the files that [`crate::Channel::export`] has written.
    ///
    /// # Errors
    /// If they are damaged.
    pub fn load(directory: &Path) -> anyhow::Result<Self> {
        let packed = fs::read(directory.join(Self::COPY_FILE)).context("cannot read the copy")?;
        let copy = SiteCopy::unpack(&packed)?;
        Ok(Self {
            contents: copy.contents(),
            name: copy.head.site,
            site: serde_json::from_slice(&fs::read(directory.join(Self::SITE_FILE))?)?,
        })
    }

    /// When the site last had this state, by the channel's clock.
    pub fn time(&self) -> Time {
        self.site.copy.as_ref().map_or_default(|copy| copy.time)
    }

    /// A sentence with the site's name and the copy's age.
    pub fn notice(&self, now: Time) -> String {
        format!(
            "this is a read-only copy of site {}, {} old",
            self.name,
            human(now.since(self.time()))
        )
    }

    /// Those of the site's last report, after any about the copy itself.
    pub fn findings(&self, now: Time) -> Vec<Finding> {
        let subject = || Subject::Cluster;
        let mut findings = Vec::new();
        if now.since(self.time()) > self.site.silence_max() {
            let remedy = "check the site's power and link, or collect its stick";
            findings.push(Finding::new(
                Code::SiteOverdue,
                subject(),
                self.notice(now),
                remedy,
            ));
        }
        let details = &self.site.report.details;
        if let Some(gap) = details.gaps.iter().chain(&self.contents.gaps).next() {
            let remedy = "check the rights of the application's ServiceAccount there, and that the office's skep is not older than the site's";
            findings.push(Finding::new(
                Code::SiteDegraded,
                subject(),
                format!("the copy is incomplete: {gap}"),
                remedy,
            ));
        }
        // The site's own findings take a while to begin, and a stick may have left before that.
        let report = &self.site.report;
        if report.has_failed() && !details.findings.iter().any(SiteFinding::is_critical) {
            let texts = details.cause.iter().map(|cause| &cause.summary).chain([
                &report.rejection,
                &report.problem,
                &report.health,
            ]);
            let why = String::from_iter(texts.filter(|text| !text.is_empty()).take(1).cloned());
            let remedy = format!("skep fleet status --channel DIR --site {}", self.name);
            findings.push(Finding::new(
                Code::SiteFailing,
                subject(),
                format!("its release has failed: {why}"),
                remedy,
            ));
        }
        findings.extend(details.findings.iter().map(|theirs| {
            let mut finding = Finding::new(Code::SiteDegraded, subject(), &theirs.problem, &theirs.remedy);
            finding.code = theirs.code.replace(char::is_control, " ");
            finding.subject = theirs.subject.replace(char::is_control, " ");
            finding.severity = if theirs.is_critical() {
                Severity::Critical
            } else {
                Severity::Warning
            };
            finding.since = theirs.since;
            finding
        }));
        findings
    }
}
