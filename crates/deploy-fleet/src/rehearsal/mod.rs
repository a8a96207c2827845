//! Plays a release on the copies of a channel's sites, with the cluster's own admission, controllers and scheduler.
//!
//! A site "fits" only if nothing is left that the office cannot see: every other site is named, with the reason.

mod checks;
mod play;
mod references;
mod release;
mod rollout;
mod wanted;

use std::{
    collections::{BTreeMap, BTreeSet},
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{
        atomic::{AtomicUsize, Ordering},
        mpsc,
    },
    thread,
};

use serde::Serialize;
use skep_api::{PublicKey, Time, duration::human};
use skep_deploy_bundle::Bundle;

pub use self::{
    play::{Stage, play},
    release::{Child, Part, Release},
};
use crate::{
    Channel, SiteCopy,
    channel::now,
    gate::{Plan, Site},
    signed::long_key,
};

/// The answer for one site.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(tag = "answer", content = "reasons", rename_all = "camelCase")]
pub enum Fit {
    /// The release would fail there, or lose data. Each reason completes "the site …".
    Fails(BTreeSet<String>),
    /// Nothing speaks against it, but not all could be tried.
    Unknown(String),
    /// It has the keys, the architecture and the room, and its admission takes the release.
    Fits,
}

impl Channel {
    /// The names of the sites with each answer. Held and pinned sites are left out. `progress` gets the sites done, and their total.
    ///
    /// # Errors
    /// If the channel or the bundle cannot be read.
    pub fn rehearse(
        &self,
        bundle: &Bundle,
        mut progress: impl FnMut(u64, u64),
    ) -> anyhow::Result<BTreeMap<Fit, BTreeSet<String>>> {
        let mut answers: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
        let mut sites = Vec::new();
        self.view(|plan, all| {
            for (name, site) in all
                .iter()
                .filter(|(_, site)| !site.is_held && site.pinned.is_empty())
            {
                match by_report(plan, site, bundle.created(), |keys| bundle.is_signed_by(keys)) {
                    Some(fit) => drop(answers.entry(fit).or_default().insert(name.clone())),
                    None => sites.push((name.clone(), site.clone())),
                }
            }
        })?;
        if sites.is_empty() {
            return Ok(answers);
        }
        let release = Release::of(bundle)?;
        let running = BTreeSet::from_iter(sites.iter().map(|(_, site)| &site.passed));
        let running = running
            .into_iter()
            .filter_map(|revision| Some((revision, Release::of(&self.bundle(revision).ok()?).ok()?)));
        let running = BTreeMap::from_iter(running);
        let next = AtomicUsize::new(0);
        let (sender, receiver) = mpsc::channel();
        thread::scope(|scope| {
            for sender in vec![sender; thread::available_parallelism().map_or(1, usize::from)] {
                let (sites, next, release, running) = (&sites, &next, &release, &running);
                let work = move || {
                    while let Some((name, site)) = sites.get(next.fetch_add(1, Ordering::Relaxed)) {
                        // The objects of a copy have passed no validation.
                        let fit = catch_unwind(AssertUnwindSafe(|| {
                            self.fit(name, site, release, running.get(&site.passed), now())
                        }));
                        sender
                            .send((
                                name,
                                fit.unwrap_or_else(|_| {
                                    Fit::Unknown("has a copy that cannot be played".to_owned())
                                }),
                            ))
                            .ok();
                    }
                };
                // Unoptimized controllers need more than the default.
                thread::Builder::new()
                    .stack_size(16 << 20)
                    .spawn_scoped(scope, work)?;
            }
            for (done, (name, fit)) in (1..).zip(receiver) {
                answers.entry(fit).or_default().insert(name.clone());
                progress(done, sites.len() as u64);
            }
            Ok(answers)
        })
    }

    fn fit(&self, name: &str, site: &Site, release: &Release, running: Option<&Release>, now: Time) -> Fit {
        let (Some(stamp), Ok(copy)) = (&site.copy, self.copy(name).map(SiteCopy::without_history)) else {
            return Fit::Unknown("has a copy that cannot be read".to_owned());
        };
        let stage = Stage {
            contents: &copy.contents(),
            application: &copy.head.application,
            time: copy.head.made.unwrap_or(now),
            report: &site.report,
            running,
        };
        match play(release, &stage) {
            Fit::Fits if now.since(stamp.time) > site.silence_max() => Fit::Unknown(format!(
                "has a copy that is older than {}",
                human(site.silence_max())
            )),
            fit => fit,
        }
    }
}

/// The answer for a bundle from the time `created`, if it needs no copy or the site has none.
fn by_report(
    plan: &Plan,
    site: &Site,
    created: Option<Time>,
    is_signed_by: impl Fn(&[PublicKey]) -> bool,
) -> Option<Fit> {
    let report = &site.report;
    let is_ahead = report.rejection.is_empty()
        && plan
            .known()
            .any(|known| known.created > created && known.revision == report.revision);
    if is_ahead {
        return Some(Fit::Fails(
            ["has a newer release, and refuses to go back".to_owned()].into(),
        ));
    }
    site.copy.is_none().then(|| {
        let keys = Vec::from_iter(report.details.keys.iter().map(|key| long_key(key)));
        let reason = if keys.is_empty() || is_signed_by(&keys) {
            "shares no copy"
        } else {
            "shares no copy, and trusts another key"
        };
        Fit::Unknown(reason.to_owned())
    })
}

#[cfg(test)]
mod tests;
