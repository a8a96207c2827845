//! Decides which release each site of a channel gets. Pure.
//!
//! A wave is a number of places, which go to the first sites that ask, so a site that is off holds up nobody. A site keeps its
//! place also if it falls silent: the release may be the cause.

use std::{collections::BTreeMap, time::Duration};

use serde::{Deserialize, Serialize};
use skep_api::Time;
use skep_deploy_pull_plan::SiteReport;

use crate::fleet::waves::{self, WaveSize};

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
    /// The last earlier revision that was healthy on most sites. A new site gets it while it has no place.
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
    /// True once that cluster has reported again: two have the site's name and token. A new token resets this.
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
        if self.rank(&site.report.revision).is_some() {
            &site.report.revision
        } else {
            &self.stable
        }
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
            if progress.healthy * 2 > sites.len() && !progress.is_halted {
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
mod tests {
    use super::*;

    /// Sites that install at once whatever they are offered; a revision `broken` is rejected.
    struct Fleet {
        plan: Plan,
        sites: Sites,
        seconds: i64,
    }

    impl Fleet {
        fn of(count: usize) -> Self {
            let sites = (0..count)
                .map(|number| (number.to_string(), Site::default()))
                .collect();
            Self {
                plan: Plan::default(),
                sites,
                seconds: 0,
            }
        }

        fn publish(&mut self, revision: &str, first: &[&str], max_failures: usize) {
            let rollout = Rollout {
                first: first.iter().map(|name| (*name).to_owned()).collect(),
                waves: vec![
                    WaveSize::Clusters(1),
                    WaveSize::Percent(25),
                    WaveSize::Percent(100),
                ],
                max_failures,
                min_healthy_seconds: 60,
            };
            let release = Published {
                revision: revision.to_owned(),
                ..Published::default()
            };
            self.plan.publish(release, rollout, &self.sites);
        }

        /// Each of these sites reports and asks once, a minute later than in the last round.
        fn round(&mut self, online: impl IntoIterator<Item = usize>) {
            self.seconds += 60;
            for name in online.into_iter().map(|number| number.to_string()) {
                let now = Time::from_secs(self.seconds);
                let site = self.sites.get_mut(&name).unwrap();
                site.record_report(site.report.clone(), now);
                let revision = self.plan.offer(&self.sites, &name).to_owned();
                let rejection = if revision == "broken" { "rolled back" } else { "" }.to_owned();
                let report = SiteReport {
                    revision,
                    rejection,
                    health: "Healthy".to_owned(),
                    ..SiteReport::default()
                };
                self.sites.get_mut(&name).unwrap().record_report(report, now);
            }
        }

        fn count(&self, revision: &str) -> usize {
            self.sites
                .values()
                .filter(|site| site.report.revision == revision)
                .count()
        }
    }

    #[test]
    fn a_wave_opens_once_the_one_before_has_been_healthy_for_long_enough() {
        let mut fleet = Fleet::of(20);
        fleet.publish("one", &[], 0);
        let counts = [(); 3].map(|()| {
            fleet.round(0..20);
            fleet.count("one")
        });
        assert_eq!(counts, [1, 6, 20]);
    }

    #[test]
    fn a_broken_release_stays_in_the_first_wave_whichever_third_is_off() {
        for shift in 0..30 {
            let mut fleet = Fleet::of(20);
            for (revision, expected) in [("one", 20), ("broken", 1), ("three", 20)] {
                fleet.publish(revision, &[], 0);
                for round in 0..12 {
                    fleet.round(
                        (0..20)
                            .map(|site| (site * 7 + shift) % 20)
                            .filter(|site| (site + round + shift / 10) % 3 > 0),
                    );
                }
                assert_eq!(fleet.count(revision), expected, "{revision}, shift {shift}");
            }
        }
    }

    #[test]
    fn a_silent_site_keeps_its_slot_and_a_new_one_gets_the_stable_release() {
        let mut fleet = Fleet::of(8);
        fleet.publish("one", &[], 0);
        (0..4).for_each(|_| fleet.round(0..7));
        fleet.publish("two", &["3"], 0);
        fleet.round(0..8);
        (0..9).for_each(|_| fleet.round((0..8).filter(|site| *site != 3)));
        assert_eq!(
            (fleet.count("one"), &*fleet.sites["3"].report.revision),
            (7, "two")
        );
    }

    #[test]
    fn a_release_that_is_replaced_in_its_last_wave_reaches_no_further_site() {
        let mut fleet = Fleet::of(8);
        fleet.publish("one", &[], 0);
        (0..4).for_each(|_| fleet.round(0..8));
        fleet.publish("two", &[], 0);
        (0..4).for_each(|_| fleet.round(0..5));
        fleet.publish("three", &["0"], 0);
        fleet.round(0..8);
        assert_eq!(
            ["one", "two", "three"].map(|revision| fleet.count(revision)),
            [3, 4, 1]
        );
    }

    #[test]
    fn two_clusters_with_one_name_are_noticed_and_a_replaced_or_upgraded_one_is_not() {
        for (clusters, is_shared, healthy_since) in [
            (["", "a", "a"], false, 0),
            (["a", "b", "b"], false, 1),
            (["", "a", ""], false, 2),
            (["a", "b", "a"], true, 2),
        ] {
            let mut site = Site::default();
            for (second, cluster) in (0..).zip(clusters) {
                let report = SiteReport {
                    cluster: cluster.to_owned(),
                    health: "Healthy".to_owned(),
                    ..SiteReport::default()
                };
                site.record_report(report, Time::from_secs(second));
            }
            let expected = (is_shared, Some(Time::from_secs(healthy_since)));
            assert_eq!((site.is_shared, site.healthy_since), expected, "{clusters:?}");
        }
    }

    #[test]
    fn publishing_again_with_more_failures_allowed_resumes() {
        let mut fleet = Fleet::of(8);
        fleet.publish("broken", &[], 0);
        (0..3).for_each(|_| fleet.round(0..8));
        assert_eq!(
            (fleet.count("broken"), fleet.plan.progress(&fleet.sites).wave),
            (1, 1)
        );
        fleet.publish("broken", &[], 1);
        (0..3).for_each(|_| fleet.round(0..8));
        assert_eq!((fleet.count("broken"), &*fleet.plan.stable), (2, ""));
    }
}
