//! Decides which release each site of a channel gets. Pure.
//!
//! A wave is a number of places, which go to the first sites that ask, so a site that is off holds up nobody. A site keeps its
//! place also if it falls silent: the release may be the cause.

use std::{collections::BTreeMap, time::Duration};

use serde::{Deserialize, Serialize};
use skep_api::Time;
use skep_deploy_pull_plan::SiteReport;

use crate::fleet::waves::{self, WaveSize};

/// The late report of a former leader accounts for two.
const RETURNS_OF_A_CLONE: u32 = 3;

/// The sites of a channel, by name.
pub type Sites = BTreeMap<String, Site>;

/// The releases of a channel, and the rollout of the last one.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Plan {
    /// Oldest first.
    pub releases: Vec<Published>,
    /// For the last release.
    pub rollout: Rollout,
    /// The last earlier revision that was healthy on most sites, or had passed the gates before its last wave. A new site gets it while
    /// it has no place, and one that has missed it during a halt.
    pub stable: String,
}

/// A bundle in a channel.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Published {
    /// `NAME@ID`.
    pub revision: String,
    /// When the bundle was made.
    pub created: Option<Time>,
    /// The revision that it is a delta of.
    pub base: String,
}

/// The waves and health gates of a release.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Rollout {
    /// The sites of a wave before the others.
    pub first: Vec<String>,
    /// The last size repeats.
    pub waves: Vec<WaveSize>,
    /// No further site begins while more than this have failed.
    pub max_failures: usize,
    /// The time for which a site must stay healthy to pass the gate.
    pub min_healthy_seconds: u64,
}

/// A channel's record of a site. Its times are by the channel's clock.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Site {
    /// The digest of its token.
    pub token_digest: String,
    /// The last revision in whose waves it has got a place.
    pub admitted: String,
    /// The last report from the site.
    pub report: SiteReport,
    /// When the last report arrived.
    pub received: Option<Time>,
    /// Since when all of its reports say that their revision is healthy.
    pub healthy_since: Option<Time>,
    /// The id of the cluster that reported before the present one.
    pub former_cluster: String,
    /// The reporter before the present one.
    pub former_reporter: String,
    /// How often in a row the former reporter has reported again.
    pub returns: u32,
    /// True once the former cluster has reported again, or two reporters take turns: two have the site's name and token. A new token resets this.
    pub is_shared: bool,
}

/// The progress of one site with the last release.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum Step {
    /// No wave has admitted the site.
    Waiting,
    /// The site is admitted, and does not report the release as healthy.
    Installing,
    /// The site has been healthy for less than the gate demands.
    Proving,
    /// The site has passed the health gate.
    Healthy,
    /// The site has rejected the release, or the release has failed there.
    Failed,
}

/// The progress of the last release.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Progress {
    /// The open wave, from 1.
    pub wave: usize,
    /// The number of waves.
    pub waves: usize,
    /// The places of the open wave that are not taken.
    pub free: usize,
    /// The sites that have passed the gate.
    pub healthy: usize,
    /// The sites that have failed.
    pub failed: usize,
    /// True while too many have failed.
    pub is_halted: bool,
}

impl Site {
    pub(super) fn record_report(&mut self, report: SiteReport, now: Time) {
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
        let since = self
            .healthy_since
            .filter(|since| !is_other && report.revision == self.report.revision && *since <= now);
        self.healthy_since = report.is_healthy().then(|| since.unwrap_or(now));
        (self.report, self.received) = (report, Some(now));
    }
}

impl Plan {
    /// The last release; empty before the first.
    pub fn latest(&self) -> &str {
        self.releases.last().map_or("", |release| &release.revision)
    }

    /// The progress of one site.
    pub fn step(&self, site: &Site) -> Step {
        let proven = site
            .received
            .zip(site.healthy_since)
            .map(|(last, first)| last.since(first));
        match proven {
            _ if self.releases.is_empty() => Step::Waiting,
            _ if site.report.revision != self.latest() && site.admitted != self.latest() => Step::Waiting,
            _ if site.report.revision != self.latest() => Step::Installing,
            _ if site.report.has_failed() => Step::Failed,
            Some(proven) if proven >= Duration::from_secs(self.rollout.min_healthy_seconds) => Step::Healthy,
            Some(_) => Step::Proving,
            None => Step::Installing,
        }
    }

    /// The number of places in each wave.
    pub fn waves(&self, sites: &Sites) -> Vec<usize> {
        let first = (!self.first(sites).is_empty()).then(|| WaveSize::Clusters(self.first(sites).len()));
        let sizes = Vec::from_iter(first.into_iter().chain(self.rollout.waves.iter().copied()));
        let places = vec![(); sites.len()];
        waves::split(&places, &sizes)
            .into_iter()
            .map(<[()]>::len)
            .collect()
    }

    /// The open wave is the first one with a place whose site has not passed or failed.
    pub fn progress(&self, sites: &Sites) -> Progress {
        let steps = Vec::from_iter(sites.values().map(|site| self.step(site)));
        let count = |wanted| steps.iter().filter(|step| **step == wanted).count();
        let healthy = count(Step::Healthy);
        let failed = count(Step::Failed);
        let waves = self.waves(sites);
        let is_halted = failed > self.rollout.max_failures;
        let mut wave = 0;
        let mut slots = 0;
        // A halted rollout stays in the wave that has failed.
        while wave < waves.len() && slots + usize::from(is_halted) <= healthy + failed {
            slots += waves[wave];
            wave += 1;
        }
        let free = slots.saturating_sub(steps.len() - count(Step::Waiting));
        Progress {
            wave,
            waves: waves.len(),
            free,
            healthy,
            failed,
            is_halted,
        }
    }

    /// The revision that a site is to run; empty if there is none for it yet. If it is the latest, the site has a place from now on.
    pub(super) fn offer<'a>(&'a self, sites: &'a Sites, name: &str) -> &'a str {
        let site = &sites[name];
        let progress = self.progress(sites);
        let first = self.first(sites);
        let is_due = progress.free > 0 && (progress.wave > 1 || first.is_empty() || first.contains(&name));
        if !progress.is_halted && (is_due || self.step(site) != Step::Waiting) {
            return self.latest();
        }
        let own = self.rank(&site.report.revision);
        if own.is_none() || progress.is_halted && own < self.rank(&self.stable) && self.is_stable_sound(sites)
        {
            &self.stable
        } else {
            &site.report.revision
        }
    }

    /// False once the stable release has failed at more sites than a rollout may.
    fn is_stable_sound(&self, sites: &Sites) -> bool {
        let has_failed = |site: &&Site| site.report.revision == self.stable && site.report.has_failed();
        sites.values().filter(has_failed).count() <= self.rollout.max_failures
    }

    /// The position of a revision among the releases.
    pub(super) fn rank(&self, revision: &str) -> Option<usize> {
        self.releases
            .iter()
            .position(|release| release.revision == revision)
    }

    /// Begins the rollout of a release; the last one again only gets other waves.
    pub(super) fn publish(&mut self, release: Published, rollout: Rollout, sites: &Sites) {
        if release.revision != self.latest() {
            let progress = self.progress(sites);
            let is_open_to_all = progress.healthy > 0 && progress.wave == progress.waves;
            if (progress.healthy * 2 > sites.len() || is_open_to_all) && !progress.is_halted {
                self.stable = self.latest().to_owned();
            }
            self.releases
                .retain(|earlier| earlier.revision != release.revision);
            self.releases.push(release);
        }
        self.rollout = rollout;
    }

    /// A revision, and those that it is a delta of.
    pub(super) fn chain(&self, revision: &str) -> impl Iterator<Item = &Published> {
        let find = |revision: &str| self.releases.iter().find(|release| release.revision == revision);
        std::iter::successors(find(revision), move |release| find(&release.base)).take(self.releases.len())
    }

    fn first(&self, sites: &Sites) -> Vec<&str> {
        self.rollout
            .first
            .iter()
            .map(String::as_str)
            .filter(|name| sites.contains_key(*name))
            .collect()
    }
}

#[cfg(test)]
mod tests;
