//! The changes of a rollout: by a new release, by failures, and by a person.

use serde::{Deserialize, Serialize};
use skep_api::Time;
use skep_deploy_pull_plan::short_revision;

use super::{Plan, Published, Rollout, Sites, Step};

/// Stops a rollout until a person lifts it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Halt {
    /// When it began.
    pub time: Time,
    /// One line for the status.
    pub reason: String,
    /// False if failures have caused it.
    pub is_manual: bool,
}

/// Why a rollout cannot be steered so.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SteeringError {
    /// There is nothing to steer.
    #[error("the channel has no release: `skep fleet publish` adds one")]
    NoRelease,
    /// A pin names no release, or several.
    #[error(
        "`{0}` does not name one release of the channel: write NAME or NAME@ID as `skep fleet status` shows it"
    )]
    UnknownRelease(String),
    /// A pin names a release before the site's.
    #[error("site {site} has {own}, and refuses an older release: create a new bundle with the old content")]
    Older {
        /// The site's name.
        site: String,
        /// The release that the site has.
        own: String,
    },
}

impl Plan {
    /// Begins the rollout of a release. The last one again only gets other waves, and failures are counted against these anew.
    pub(crate) fn publish(&mut self, mut release: Published, rollout: Rollout, sites: &Sites) {
        if let Some(last) = self
            .releases
            .last_mut()
            .filter(|last| last.revision == release.revision)
        {
            last.is_required |= release.is_required;
            self.halt.take_if(|halt| !halt.is_manual);
        } else {
            let progress = self.progress(sites, Time::default());
            let passed = sites
                .values()
                .filter(|site| self.step(site) == Step::Healthy)
                .count();
            let is_open_to_all = passed > 0 && progress.wave == progress.waves;
            let is_doubted =
                self.has_too_many_failures(sites) || self.halt.as_ref().is_some_and(|halt| halt.is_manual);
            if (passed * 2 > sites.len() || is_open_to_all) && !is_doubted {
                self.stable = self.latest().to_owned();
            } else if let Some(halted) = self.releases.last_mut().filter(|_| progress.is_halted) {
                // No site could get past it.
                release.is_required |= std::mem::take(&mut halted.is_required);
            }
            for list in [&mut self.releases, &mut self.withdrawn] {
                list.retain(|earlier| earlier.revision != release.revision);
            }
            self.releases.push(release);
            self.halt = None;
            self.excused.clear();
        }
        self.rollout = rollout;
    }

    /// Turns too many failures into a halt, which outlasts them. True if that is new.
    pub(crate) fn latch(&mut self, sites: &Sites, now: Time) -> bool {
        let is_new = self.halt.is_none() && self.has_too_many_failures(sites);
        if is_new {
            let names = Vec::from_iter(self.failures(sites).take(3));
            self.halt = Some(Halt {
                time: now,
                reason: format!("it has failed at {}", names.join(", ")),
                is_manual: false,
            });
        }
        is_new
    }

    /// No further site gets the last release.
    ///
    /// # Errors
    /// If there is none.
    pub fn halt(&mut self, reason: String, now: Time) -> Result<(), SteeringError> {
        self.releases.last().ok_or(SteeringError::NoRelease)?;
        self.halt = Some(Halt {
            time: now,
            reason,
            is_manual: true,
        });
        Ok(())
    }

    /// Lifts a halt. The sites that have failed so far no longer count against the release.
    ///
    /// # Errors
    /// If there is no release.
    pub fn resume(&mut self, sites: &Sites) -> Result<(), SteeringError> {
        self.releases.last().ok_or(SteeringError::NoRelease)?;
        self.excused.clear();
        self.excused = self.failures(sites).map(str::to_owned).collect();
        self.halt = None;
        Ok(())
    }

    /// Takes the last release out, and returns it. The one before it stays halted unless it is the stable one.
    ///
    /// # Errors
    /// If there is no release.
    pub fn withdraw(&mut self, now: Time) -> Result<String, SteeringError> {
        let release = self.releases.pop().ok_or(SteeringError::NoRelease)?;
        let revision = release.revision.clone();
        if self.stable == revision {
            self.stable.clear();
        }
        self.withdrawn.push(release);
        self.excused.clear();
        self.rollout.first.clear();
        self.halt = (self.latest() != self.stable).then(|| Halt {
            time: now,
            reason: format!(
                "{} was withdrawn, and this one has not proven itself",
                short_revision(&revision)
            ),
            is_manual: true,
        });
        Ok(revision)
    }

    /// The revision for a pin of these sites, from its name or the start of `NAME@ID`.
    ///
    /// # Errors
    /// If that names none or several, or a site is past it.
    pub fn pin_for(&self, text: &str, names: &[String], sites: &Sites) -> Result<&str, SteeringError> {
        let start = if text.contains('@') {
            text.to_owned()
        } else {
            format!("{text}@")
        };
        let found = Vec::from_iter(
            self.releases
                .iter()
                .filter(|release| release.revision.starts_with(&start)),
        );
        let [release] = found[..] else {
            return Err(SteeringError::UnknownRelease(text.to_owned()));
        };
        for (name, site) in names.iter().filter_map(|name| sites.get_key_value(name)) {
            if self.rank(&site.passed) > self.rank(&release.revision) || self.is_withdrawn(&site.passed) {
                return Err(SteeringError::Older {
                    site: name.clone(),
                    own: short_revision(&site.passed),
                });
            }
        }
        Ok(&release.revision)
    }
}
