//! [`Site`]: a channel's record of one site.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use skep_api::Time;
use skep_deploy_pull_plan::site::{Request, RequestOutcome, RequestState, SiteReport};

/// The late report of a former leader accounts for two.
const RETURNS_OF_A_CLONE: u32 = 3;

/// A linked site may miss this many reports.
const MISSED_MAX: u32 = 3;

/// For a restart of the site or the channel.
const SILENCE_GRACE: Duration = Duration::from_mins(1);

/// A site of 1.0.0 states no interval, and is silent while it installs.
const SILENCE_OF_OLD_SITES: Duration = Duration::from_hours(2);

const SILENCE_OF_STICKS: Duration = Duration::from_hours(30 * 24);

/// A site cannot put off being overdue for ever.
const INTERVAL_MAX: Duration = Duration::from_hours(24);

/// A channel's record of a site. Its times are by the channel's clock.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Site {
    /// The digest of its token.
    pub token_digest: String,
    /// The key that has signed its reports. A report on a stick needs it; a new token resets it.
    pub key: String,
    /// The last revision in whose waves it has got a place.
    pub admitted: String,
    /// The last report from the site.
    pub report: SiteReport,
    /// When the last report arrived; for one on a stick, when it was made, if that is earlier.
    pub received: Option<Time>,
    /// True if the last report came on a stick.
    pub is_dark: bool,
    /// Since when all of its reports say that their revision is healthy.
    pub healthy_since: Option<Time>,
    /// The last revision that it has reported as healthy.
    pub passed: String,
    /// The id of the cluster that reported before the present one.
    pub former_cluster: String,
    /// The reporter before the present one.
    pub former_reporter: String,
    /// How often in a row the former reporter has reported again.
    pub returns: u32,
    /// True once the former cluster has reported again, or two reporters take turns: two have the site's name and token. A new token resets this.
    pub is_shared: bool,
    /// True while a person keeps it on its release.
    pub is_held: bool,
    /// The revision that a person has chosen for it.
    pub pinned: String,
    /// The time without a report after which the site is overdue; 0 for the default.
    pub overdue_seconds: u64,
    /// Set while the channel has a copy of the site.
    pub copy: Option<CopyStamp>,
    /// Oldest first.
    pub requests: Vec<Asked>,
}

/// Identifies and dates a site's copy.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct CopyStamp {
    /// See [`crate::SiteCopy::digest`].
    pub digest: String,
    /// When the site last had this state.
    pub time: Time,
    /// The namespace of the Application that follows the channel.
    pub namespace: String,
    /// The revision of the site's state; with `made`, it orders copies on sticks.
    pub sequence: u64,
    /// When the copy was made, by the site's clock.
    pub made: Option<Time>,
}

/// A request, and what has come of it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Asked {
    /// The request, decoded.
    pub request: Request,
    /// The request as signed JSON, which the site gets.
    pub signed: String,
    /// When it was made.
    pub time: Time,
    /// The site's last word on it.
    pub outcome: Option<RequestOutcome>,
    /// True once the channel has the file of the outcome.
    pub has_file: bool,
}

impl Site {
    /// How long after its last report the site is overdue.
    pub fn silence_max(&self) -> Duration {
        match (self.overdue_seconds, self.report.interval_seconds) {
            (0, _) if self.is_dark => SILENCE_OF_STICKS,
            (0, 0) => SILENCE_OF_OLD_SITES,
            (0, interval) => Duration::from_secs(interval).min(INTERVAL_MAX) * MISSED_MAX + SILENCE_GRACE,
            (seconds, _) => Duration::from_secs(seconds),
        }
    }

    /// True if its last report has expired. One from the future has too: the channel's clock was wrong, or is.
    pub fn is_overdue(&self, now: Time) -> bool {
        self.received
            .is_some_and(|time| now.since(time).max(time.since(now)) > self.silence_max())
    }

    /// True if a report on a stick is the last one again, or an earlier one. A restore sets a site's sequence back, and a dead
    /// battery its clock, so only a report that is behind in both is earlier.
    pub(crate) fn has_seen(&self, report: &SiteReport) -> bool {
        let last = &self.report;
        let is_behind = report.cluster != last.cluster || report.sequence <= last.sequence;
        report.made.is_some() && report.made <= last.made && is_behind
    }

    pub(crate) fn record_report(&mut self, report: SiteReport, now: Time) {
        // Older releases of skep state no cluster.
        let is_other = report.cluster != self.report.cluster && !self.report.cluster.is_empty();
        if is_other {
            self.is_shared |= !report.cluster.is_empty() && report.cluster == self.former_cluster;
            self.former_cluster.clone_from(&self.report.cluster);
        }
        if report.reporter != self.report.reporter {
            let has_returned = !report.reporter.is_empty() && report.reporter == self.former_reporter;
            self.returns = if has_returned {
                self.returns.saturating_add(1)
            } else {
                0
            };
            self.is_shared |= self.returns >= RETURNS_OF_A_CLONE;
            self.former_reporter.clone_from(&self.report.reporter);
        }
        let goes_on =
            !is_other && report.revision == self.report.revision && report.crashes <= self.report.crashes;
        let since = self.healthy_since.filter(|since| goes_on && *since <= now);
        self.healthy_since = report.is_healthy().then(|| since.unwrap_or(now));
        if report.is_healthy() {
            self.passed.clone_from(&report.revision);
        }
        for asked in self.requests.iter_mut().filter(|asked| !asked.is_settled()) {
            let outcome = report
                .details
                .outcomes
                .iter()
                .find(|outcome| outcome.id == asked.request.id);
            asked.outcome = outcome.cloned().or(asked.outcome.take());
        }
        self.report = report;
        self.received = Some(now);
    }
}

impl Asked {
    /// True if nothing more will come of it.
    pub fn is_settled(&self) -> bool {
        let is_final = |outcome: &RequestOutcome| {
            outcome.state != RequestState::Running && (outcome.file.is_empty() || self.has_file)
        };
        self.outcome.as_ref().is_some_and(is_final)
    }

    /// True while the site gets it with each answer. One that it has begun stays listed, so that its outcome arrives.
    pub fn is_open(&self, now: Time) -> bool {
        !self.is_settled() && (now <= self.request.expires || self.outcome.is_some())
    }
}
