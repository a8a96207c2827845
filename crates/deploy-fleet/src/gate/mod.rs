//! Decides which release each site of a channel gets, and says what is wrong there. Pure.
//!
//! A wave is a number of places, which go to the first sites that ask, so a site that is off holds up nobody. A site keeps its
//! place also if it falls silent: the release may be the cause.

mod site;
mod steering;
mod trouble;

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use serde::{Deserialize, Serialize};
use skep_api::Time;

pub use self::{
    site::{Asked, CopyStamp, Site},
    steering::{Halt, SteeringError},
    trouble::{Level, Trouble, one_line},
};
use crate::waves::{self, WaveSize};

/// The sites of a channel, by name.
pub type Sites = BTreeMap<String, Site>;

/// The releases of a channel, and the rollout of the last one.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Plan {
    /// Oldest first.
    pub releases: Vec<Published>,
    /// The waves and gates of the last release.
    pub rollout: Rollout,
    /// The last earlier revision that was healthy on most sites, or had passed the gates before its last wave. A new site gets it while
    /// it has no place, and one that has missed it during a halt.
    pub stable: String,
    /// Set while the last release is halted.
    pub halt: Option<Halt>,
    /// The sites whose failure a person has accepted.
    pub excused: BTreeSet<String>,
    /// The releases that a person has taken out.
    pub withdrawn: Vec<Published>,
}

/// A bundle in a channel.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Published {
    /// `NAME@ID`.
    pub revision: String,
    /// When the bundle was made.
    pub created: Option<Time>,
    /// The revision that has the layers which this delta leaves out.
    pub base: String,
    /// True if a site has to be healthy on it before it gets a later one.
    pub is_required: bool,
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
    /// A site has failed once a container has crashed more often; `None` for the default.
    pub max_restarts: Option<usize>,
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
    /// A person keeps the site on another release.
    Held,
    /// The site has a release that was withdrawn, and waits for the next one.
    Withdrawn,
    /// The site's last report has expired. Only [`Plan::step_at`] says so.
    Overdue,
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
    /// The sites that have passed the gate or failed, which opens the next wave.
    pub ended: usize,
    /// The sites that have passed the gate, and are not overdue.
    pub healthy: usize,
    /// The sites that have failed.
    pub failed: usize,
    /// The sites whose last report has expired, whatever their step.
    pub overdue: usize,
    /// True if too many have failed, or a person has said so.
    pub is_halted: bool,
}

impl Rollout {
    /// One crash may be the site's own.
    pub const MAX_RESTARTS: usize = 1;
}

impl Plan {
    /// The last release; empty before the first.
    pub fn latest(&self) -> &str {
        self.releases.last().map_or("", |release| &release.revision)
    }

    /// The progress of one site by its last report, however old.
    pub fn step(&self, site: &Site) -> Step {
        let latest = self.latest();
        let own = &site.report.revision;
        let proven = site
            .received
            .zip(site.healthy_since)
            .map(|(last, first)| last.since(first));
        match proven {
            _ if site.is_held || !site.pinned.is_empty() && site.pinned != latest => Step::Held,
            _ if self.is_past_latest(site) => Step::Withdrawn,
            _ if self.releases.is_empty() || own != latest && site.admitted != latest => Step::Waiting,
            _ if self.has_failed(site) && own == self.next_on_the_way(site, latest) => Step::Failed,
            _ if own != latest => Step::Installing,
            Some(proven) if proven >= Duration::from_secs(self.rollout.min_healthy_seconds) => Step::Healthy,
            Some(_) => Step::Proving,
            None => Step::Installing,
        }
    }

    /// As [`Self::step`], for people: only a failure is still worth telling from an expired report.
    pub fn step_at(&self, site: &Site, now: Time) -> Step {
        match self.step(site) {
            Step::Failed => Step::Failed,
            _ if site.is_overdue(now) => Step::Overdue,
            step => step,
        }
    }

    /// The number of places in each wave.
    pub fn waves(&self, sites: &Sites) -> Vec<usize> {
        let first = self.first(sites).len();
        let first = (first > 0).then_some(WaveSize::Clusters(first));
        let sizes = Vec::from_iter(first.into_iter().chain(self.rollout.waves.iter().copied()));
        let places = vec![(); sites.values().filter(|site| self.takes_part(site)).count()];
        waves::split(&places, &sizes)
            .into_iter()
            .map(<[()]>::len)
            .collect()
    }

    /// The open wave is the first one with a place whose site has not passed or failed. `now` only tells who is overdue.
    pub fn progress(&self, sites: &Sites, now: Time) -> Progress {
        let steps = Vec::from_iter(sites.values().map(|site| (self.step(site), site.is_overdue(now))));
        let count = |wanted: &[Step]| steps.iter().filter(|(step, _)| wanted.contains(step)).count();
        let ended = count(&[Step::Healthy, Step::Failed]);
        let waves = self.waves(sites);
        let is_halted = self.halt.is_some() || self.has_too_many_failures(sites);
        let taken = ended + count(&[Step::Installing, Step::Proving]);
        let mut wave = 0;
        let mut slots = 0;
        // A halted rollout stays in the last wave that has begun.
        while wave < waves.len()
            && if is_halted {
                slots < taken.max(1)
            } else {
                slots <= ended
            }
        {
            slots += waves[wave];
            wave += 1;
        }
        Progress {
            wave,
            waves: waves.len(),
            free: slots.saturating_sub(taken),
            ended,
            healthy: steps
                .iter()
                .filter(|step| **step == (Step::Healthy, false))
                .count(),
            failed: count(&[Step::Failed]),
            overdue: steps.iter().filter(|(_, is_overdue)| *is_overdue).count(),
            is_halted,
        }
    }

    /// The revision that a site is to run now, empty for none; and true if it has a place in the waves from now on.
    pub(crate) fn offer(&self, sites: &Sites, name: &str) -> (String, bool) {
        let site = &sites[name];
        let target = self.target(sites, name);
        // A site that is offered the revision which it fails to apply goes on trying.
        let is_dropped = self.is_withdrawn(target) && !site.report.rejection.is_empty();
        let revision = if is_dropped {
            ""
        } else {
            self.next_on_the_way(site, target)
        };
        // A site gives up the release that it installs for any other one, and would then refuse an older one.
        let is_behind =
            self.rank(revision).is_some() && self.rank(revision) < self.rank(&site.report.installing);
        let revision = if is_behind {
            &site.report.revision
        } else {
            revision
        };
        (revision.to_owned(), !target.is_empty() && target == self.latest())
    }

    /// The revision that a site is to end on.
    fn target<'a>(&'a self, sites: &'a Sites, name: &str) -> &'a str {
        let site = &sites[name];
        let own = &site.report.revision;
        if self.rank(&site.pinned).is_some() {
            return &site.pinned;
        }
        if !self.takes_part(site) || site.report.is_suspended {
            return own;
        }
        let progress = self.progress(sites, Time::default());
        let first = self.first(sites);
        let is_due = progress.free > 0 && (progress.wave > 1 || first.is_empty() || first.contains(&name));
        if !progress.is_halted && (is_due || self.step(site) != Step::Waiting) {
            return self.latest();
        }
        let rank = self.rank(own);
        let is_behind = progress.is_halted && rank < self.rank(&self.stable) && self.is_stable_sound(sites);
        if !self.is_withdrawn(own) && (rank.is_none() || is_behind) {
            &self.stable
        } else {
            own
        }
    }

    /// The first required release that a site has yet to pass before `target`, or else that. A new site has no data to migrate.
    pub(crate) fn next_on_the_way<'a>(&'a self, site: &Site, target: &'a str) -> &'a str {
        let own = &site.report.revision;
        let begin = match self.rank(own) {
            Some(rank) => Some(rank + usize::from(site.passed == *own)),
            None => self.rank(&site.passed).map(|rank| rank + 1),
        };
        let between = begin
            .zip(self.rank(target))
            .and_then(|(begin, end)| self.releases.get(begin..end));
        let required = between.into_iter().flatten().find(|release| release.is_required);
        required.map_or(target, |release| &release.revision)
    }

    /// True if the site's own revision has failed there, whichever that is.
    pub fn has_failed(&self, site: &Site) -> bool {
        site.report.has_failed()
            || site.report.crashes > self.rollout.max_restarts.unwrap_or(Rollout::MAX_RESTARTS)
    }

    /// The sites that count against the last release.
    fn failures<'a>(&self, sites: &'a Sites) -> impl Iterator<Item = &'a str> {
        let failed = sites
            .iter()
            .filter(|(name, site)| self.step(site) == Step::Failed && !self.excused.contains(*name));
        failed.map(|(name, _)| name.as_str())
    }

    fn has_too_many_failures(&self, sites: &Sites) -> bool {
        self.failures(sites).count() > self.rollout.max_failures
    }

    /// False once the stable release has failed at more sites than a rollout may.
    fn is_stable_sound(&self, sites: &Sites) -> bool {
        let has_failed = |site: &&Site| {
            site.report.revision == self.stable && site.report.installing.is_empty() && self.has_failed(site)
        };
        sites.values().filter(has_failed).count() <= self.rollout.max_failures
    }

    fn takes_part(&self, site: &Site) -> bool {
        !matches!(self.step(site), Step::Held | Step::Withdrawn)
    }

    fn is_withdrawn(&self, revision: &str) -> bool {
        self.withdrawn.iter().any(|release| release.revision == revision)
    }

    /// True if the site has a withdrawn release, and would refuse the last one as older.
    fn is_past_latest(&self, site: &Site) -> bool {
        let own = self
            .withdrawn
            .iter()
            .find(|release| release.revision == site.report.revision);
        own.is_some_and(|own| {
            self.releases
                .last()
                .is_none_or(|last| last.created <= own.created)
        })
    }

    /// The position of a revision among the releases.
    pub(crate) fn rank(&self, revision: &str) -> Option<usize> {
        self.releases
            .iter()
            .position(|release| release.revision == revision)
    }

    /// All releases, also the withdrawn ones.
    pub(crate) fn known(&self) -> impl DoubleEndedIterator<Item = &Published> {
        self.releases.iter().chain(&self.withdrawn)
    }

    /// A revision, and those that it is a delta of.
    pub(crate) fn chain(&self, revision: &str) -> impl Iterator<Item = &Published> + use<'_> {
        let find = |revision: &str| self.known().find(|release| release.revision == revision);
        std::iter::successors(find(revision), move |release| find(&release.base)).take(self.known().count())
    }

    fn first(&self, sites: &Sites) -> Vec<&str> {
        let names = self.rollout.first.iter().map(String::as_str);
        names
            .filter(|name| sites.get(*name).is_some_and(|site| self.takes_part(site)))
            .collect()
    }
}

#[cfg(test)]
mod tests;
