//! The middle of a reconcile: whether the offered revision is pulled, and what its outcome means.

use std::mem;

use skep_api::ReleasePhase;

use super::{Candidate, Config, Reconcile, State, Transition, replay};
use crate::{
    action::{Action, Event, Now},
    memory::{Fetched, Memory, Unapplied},
    offer::Offer,
    protocol::{Outcome, PullWork, Work},
    revision::short_revision,
    sync_condition::{Reason, SyncCondition},
};

/// Ends the settings in the status from the time that an application is dropped until its next installation.
const DROPPED: &str = "-dropped";

impl Reconcile<'_> {
    /// Others may take over, change and delete the objects of a dropped application. If it returns, it has to apply them again.
    pub(super) fn note_if_dropped(&mut self) {
        if self.app.is_dropped() {
            self.status.settings = format!("{}{DROPPED}", origin(&self.status.settings));
        }
    }

    fn was_dropped(&self) -> bool {
        self.status.settings.ends_with(DROPPED)
    }

    pub(super) fn pull_if_new(
        &mut self,
        memory: &mut Memory,
        config: Config,
        offer: Offer,
        now: Now,
    ) -> Transition {
        // A revision that the source has withdrawn, as a halted channel does, no longer waits for the window.
        let is_withdrawn = |own: &str| match &offer {
            Offer::Revision(revision) => revision != own,
            Offer::Absent(_) => !self.source.channel.is_empty(),
            Offer::Failed(_) => false,
        };
        memory.fetched.take_if(|fetched| is_withdrawn(&fetched.revision));
        memory
            .unapplied
            .take_if(|unapplied| is_withdrawn(&unapplied.revision));
        let fetched = memory
            .fetched
            .clone()
            .filter(|fetched| fetched.settings == config.settings);
        let wanted = match &offer {
            Offer::Revision(revision) => Some(revision.clone()),
            // A fetched revision is installed also while the source is away.
            Offer::Absent(_) | Offer::Failed(_) => fetched.clone().map(|fetched| fetched.revision),
        };
        let is_new =
            wanted.as_ref() != Some(&self.status.revision) || config.settings != self.status.settings;
        let Some(revision) = wanted.filter(|_| is_new || self.is_forced) else {
            if self.source.depends_on.is_empty() {
                return self.compare_if_due(memory, config.spec, offer, None, now);
            }
            let action = Action::CheckDependencies(self.status.revision.clone());
            return (State::ValidatingDependencies(config, offer), action);
        };
        let candidate = Candidate {
            config,
            offer,
            revision,
            is_new,
        };
        let has_begun = self.has_begun(memory);
        let is_closed = self.closed_until.is_some() && !has_begun;
        let only_values = self.changes_only_values(&candidate);
        if is_closed && (only_values || fetched.is_some_and(|fetched| fetched.is_on_disk)) {
            let pending = self.waiting(memory, &candidate.revision);
            return self.compare_if_due(memory, candidate.config.spec, candidate.offer, pending, now);
        }
        if only_values {
            let action = run(&candidate, Work::ChangeValues);
            return (State::ChangingValues(candidate), action);
        }
        if !is_closed && !has_begun && !self.source.depends_on.is_empty() {
            let action = Action::CheckDependencies(candidate.revision.clone());
            return (State::CheckingDependencies(candidate), action);
        }
        self.pull(memory, candidate)
    }

    /// True if the fetched revision waits for a wave. It is completed also after its window.
    fn has_begun(&self, memory: &Memory) -> bool {
        let last = self.app.spec.releases.last();
        memory.fetched.is_some()
            && self.app.sync_reason() == Reason::Progressing.as_str()
            && last.is_some_and(|last| last.phase == ReleasePhase::Pending)
    }

    /// True if a channel still offers the bundle that this site has gone back from. New values are for the release that runs.
    fn changes_only_values(&self, Candidate { config, revision, .. }: &Candidate) -> bool {
        let short = short_revision(revision);
        let id = short.rsplit('@').next().unwrap_or_default();
        let upgrades = |settings: &str| settings.ends_with("-upgrade");
        // The upgrade of skep may have been the cause.
        let drops_upgrade = upgrades(&self.status.settings) && !upgrades(&config.settings);
        config.spec.has_refused
            && !self.is_forced
            && !drops_upgrade
            && *revision == self.status.revision
            && origin(&self.status.settings) == origin(&config.settings)
            && self
                .app
                .spec
                .deployed()
                .is_some_and(|deployed| !deployed.is_of_bundle(id))
    }

    pub(super) fn pull(&self, memory: &mut Memory, candidate: Candidate) -> Transition {
        let has_begun = self.has_begun(memory);
        let is_other_origin = origin(&self.status.settings) != origin(&candidate.config.settings);
        // Whoever names another source or asks for a sync may mean to go back.
        let may_go_back = self.is_forced || has_begun || is_other_origin;
        let work = PullWork {
            revision: candidate.revision.clone(),
            may_switch: self.closed_until.is_none() || has_begun,
            not_before: replay::not_before(&self.status, &self.app.spec.releases, &candidate.revision)
                .filter(|_| !may_go_back),
            is_forced: self.is_forced || self.was_dropped() && self.status.failure.is_empty(),
            has_new_origin: is_other_origin && !origin(&self.status.settings).is_empty(),
            supersedes: mem::take(&mut memory.has_superseded),
        };
        let action = run(&candidate, Work::Pull(work));
        (State::Pulling(candidate), action)
    }

    /// Returns a condition if the revision is neither installed nor rejected.
    pub(super) fn after_pull(
        &mut self,
        memory: &mut Memory,
        candidate: &Candidate,
        result: Result<(Outcome, Option<String>), String>,
    ) -> Option<SyncCondition> {
        let obstacle = self.record_pull(memory, candidate, result);
        if obstacle.is_some() {
            self.forget_settings();
        }
        obstacle.or_else(|| self.waiting(memory, &candidate.revision))
    }

    pub(super) fn after_stop(&mut self, memory: &mut Memory, revision: &str) -> SyncCondition {
        self.forget_settings();
        memory.has_superseded = true;
        Reason::Progressing.with(format!(
            "{} is given up, as the source has changed",
            short_revision(revision)
        ))
    }

    /// A revision may be applied in part: if the source returns to the last one, that has to be installed again.
    fn forget_settings(&mut self) {
        if !self.was_dropped() {
            self.status.settings = origin(&self.status.settings).to_owned();
        }
    }

    /// Returns a condition if the pull has to be repeated.
    fn record_pull(
        &mut self,
        memory: &mut Memory,
        Candidate { config, revision, .. }: &Candidate,
        result: Result<(Outcome, Option<String>), String>,
    ) -> Option<SyncCondition> {
        let short = short_revision(revision);
        let (outcome, warnings) = match result {
            Ok(answer) => answer,
            Err(why) => return Some(Reason::Failed.with(format!("{short}: {why}"))),
        };
        let warnings = warnings.map(|warnings| format!("{short}: {warnings}"));
        self.events.extend(warnings.map(Event::InstalledWithWarnings));
        let earlier = memory
            .unapplied
            .take()
            .filter(|earlier| earlier.revision == *revision);
        let fetched = Fetched {
            revision: revision.clone(),
            settings: config.settings.clone(),
            is_on_disk: true,
        };
        match outcome {
            Outcome::Installed(signed_at, r#type) => {
                replay::record(&mut self.status, revision, signed_at);
                self.status.failure.clear();
                self.status.r#type = r#type;
            }
            Outcome::Rejected(why) => self.status.failure = why,
            Outcome::Upgrading(progress) => return Some(Reason::Upgrading.with(progress)),
            Outcome::Progressing(wave) => {
                memory.fetched = Some(fetched);
                return Some(Reason::Progressing.with(format!("{short}: {wave}")));
            }
            Outcome::Unapplied(cause) => {
                let sync_condition = Reason::Failed.with(format!("{short}: {cause}"));
                memory.unapplied = Some(Unapplied {
                    revision: revision.clone(),
                    cause,
                    attempts: earlier.map_or(0, |earlier| earlier.attempts) + 1,
                });
                return Some(sync_condition);
            }
            Outcome::Fetched | Outcome::Offered(_) | Outcome::Answered(_) | Outcome::Compared { .. } => {
                memory.fetched = Some(fetched);
                return None;
            }
        }
        self.status.revision = fetched.revision;
        self.status.settings = fetched.settings;
        self.discards_files = true;
        memory.fetched = None;
        // The objects that the revision leaves as they are may still differ.
        memory.invalidate_comparison();
        None
    }

    /// Returns a condition if the change has to be repeated. The rejection of the revision stays.
    pub(super) fn record_values(
        &mut self,
        memory: &mut Memory,
        settings: String,
        result: Result<Outcome, String>,
    ) -> Option<SyncCondition> {
        match result {
            Err(why) | Ok(Outcome::Unapplied(why)) => {
                return Some(Reason::Failed.with(format!("cannot change the values: {why}")));
            }
            Ok(Outcome::Rejected(why)) => self.events.push(Event::ValuesRejected(why)),
            Ok(_) => {}
        }
        self.status.settings = settings;
        self.discards_files = true;
        memory.invalidate_comparison();
        None
    }

    /// Returns a condition if the revision waits for the window.
    fn waiting(&self, memory: &Memory, revision: &str) -> Option<SyncCondition> {
        let (_, opening) = self.closed_until.as_ref().filter(|_| memory.fetched.is_some())?;
        let revision = short_revision(revision);
        Some(Reason::Waiting.with(format!(
            "{revision} is fetched, and waits for the window at {opening}"
        )))
    }
}

fn run(candidate: &Candidate, work: Work) -> Action {
    Action::Run {
        spec: candidate.config.spec.clone(),
        work,
        start_at: None,
    }
}

/// The part of the settings that determines where revisions come from.
fn origin(settings: &str) -> &str {
    settings.split('-').next().unwrap_or_default()
}
