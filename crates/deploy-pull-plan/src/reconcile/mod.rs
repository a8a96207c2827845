//! [`Reconcile`]: one run for one application. It polls the source, pulls a new revision, compares the objects, and writes the status.

mod pull;
mod replay;

use std::{mem, sync::Arc, time::Duration};

use skep_api::{Application, ApplicationSource, Condition, SourceStatus, Time};

use crate::{
    action::{Action, Event, Now, Observation, Requeue, Step},
    memory::Memory,
    offer::Offer,
    protocol::{Outcome, PullSpec, Work},
    request::{is_sync_requested, open_request},
    sync_condition::{Reason, SyncCondition},
};

/// The least time between two comparisons, so that a fight with another controller stays cheap.
const COMPARISON_PAUSE: Duration = Duration::from_secs(2);

/// The state machine of one run.
pub struct Reconcile<'a> {
    app: &'a Application,
    source: &'a ApplicationSource,
    state: State,
    /// The status that the run will write.
    status: SourceStatus,
    /// True if a sync is requested, which overrides the window and earlier attempts.
    is_forced: bool,
    /// The next opening of a closed window, in time and in words.
    closed_until: Option<(Time, String)>,
    /// For the current [`Step`].
    events: Vec<Event>,
    /// For the current [`Step`].
    discards_files: bool,
}

/// The action that a run waits for. A run only moves down this list, and skips the states that it does not need.
enum State {
    Starting,
    Configuring,
    Polling(Config),
    CheckingDependencies(Candidate),
    /// Without a new revision, only a mistake in the dependencies counts.
    ValidatingDependencies(Config, Offer),
    Pulling(Candidate),
    ChangingValues(Candidate),
    Comparing {
        offer: Offer,
        /// Why a new revision is not installed yet.
        pending: Option<SyncCondition>,
    },
    WritingStatus {
        pause: Duration,
    },
    Done,
}

/// See [`Observation::Configured`].
struct Config {
    spec: Arc<PullSpec>,
    settings: String,
}

/// A revision that is to be installed.
struct Candidate {
    config: Config,
    offer: Offer,
    revision: String,
    /// False for a sync of the installed revision and settings, which waits for no dependency.
    is_new: bool,
}

type Transition = (State, Action);

impl<'a> Reconcile<'a> {
    /// A run that waits for [`Observation::Started`].
    pub fn new(app: &'a Application, source: &'a ApplicationSource, now: Time) -> Self {
        let last = app.status.source.clone().unwrap_or_default();
        let request = app.metadata.annotations.get(ApplicationSource::SYNC);
        let request = request.cloned().unwrap_or_default();
        let is_forced = is_sync_requested(app);
        let window = source.window.as_ref().filter(|_| !is_forced);
        Self {
            app,
            source,
            state: State::Starting,
            status: SourceStatus {
                observed: source.fingerprint(),
                request,
                ..last
            },
            is_forced,
            closed_until: window.and_then(|window| window.closed_until(now)),
            events: Vec::new(),
            discards_files: false,
        }
    }

    /// Takes the result of the last action, and decides on the next one.
    ///
    /// # Panics
    /// If the observation does not answer the last action.
    pub fn step(&mut self, memory: &mut Memory, observation: Observation, now: Now) -> Step {
        let (state, action) = match (mem::replace(&mut self.state, State::Done), observation) {
            (State::Starting, Observation::Started) => {
                memory.recall(&self.status);
                self.note_if_dropped();
                match self.suspension() {
                    Some(why) => self.write_status(memory, Reason::Suspended.with(why), now),
                    None => (State::Configuring, Action::Configure),
                }
            }
            (State::Configuring, Observation::Misconfigured(why)) => {
                self.write_status(memory, Reason::Misconfigured.with(why), now)
            }
            (State::Configuring, Observation::Configured { spec, settings }) => {
                self.poll(memory, *spec, settings, now)
            }
            (State::Polling(config), Observation::Polled { offer, ended }) => {
                memory.polled_at = Some(ended);
                self.pull_if_new(memory, config, Offer::new(self.source, offer), now)
            }
            (State::CheckingDependencies(candidate), Observation::Dependencies(unmet))
                if unmet
                    .as_ref()
                    .is_none_or(|unmet| !candidate.is_new && unmet.reason != Reason::Misconfigured) =>
            {
                self.pull(memory, candidate)
            }
            (State::CheckingDependencies(candidate), Observation::Dependencies(unmet)) => {
                self.compare_if_due(memory, candidate.config.spec, candidate.offer, unmet, now)
            }
            (State::ValidatingDependencies(config, offer), Observation::Dependencies(unmet)) => {
                let mistake = unmet.filter(|unmet| unmet.reason == Reason::Misconfigured);
                self.compare_if_due(memory, config.spec, offer, mistake, now)
            }
            (State::Pulling(candidate), Observation::Ran(result)) => {
                let pending = self.after_pull(memory, &candidate, result);
                self.compare_if_due(memory, candidate.config.spec, candidate.offer, pending, now)
            }
            (State::Pulling(candidate), Observation::Superseded) => {
                let sync_condition = self.after_stop(memory, &candidate.revision);
                self.write_status(memory, sync_condition, now)
            }
            (State::ChangingValues(Candidate { config, offer, .. }), Observation::Ran(result)) => {
                let pending = self.record_values(memory, config.settings, result.map(|(outcome, _)| outcome));
                self.compare_if_due(memory, config.spec, offer, pending, now)
            }
            (State::Comparing { offer, pending }, Observation::Ran(result)) => {
                memory.compared_at = Some(now.monotonic);
                let failure = self.record_comparison(memory, result.map(|(outcome, _)| outcome));
                let sync_condition = pending.or(failure).unwrap_or_else(|| self.sync_condition(offer));
                self.write_status(memory, sync_condition, now)
            }
            (State::WritingStatus { pause }, Observation::StatusWritten) => {
                (State::Done, Action::Requeue(self.requeue(pause, now)))
            }
            _ => unreachable!("the observation does not answer the last action"),
        };
        self.state = state;
        Step {
            events: mem::take(&mut self.events),
            discards_files: mem::take(&mut self.discards_files),
            action,
        }
    }

    fn suspension(&self) -> Option<String> {
        match self.app.metadata.annotations.get(Application::DROPPED_BY) {
            Some(parent) => Some(format!(
                "the application {parent} has dropped it, and removes it when it prunes; if it stays, see the events and the condition Prunable there"
            )),
            None => self
                .source
                .suspend
                .then(|| "spec.source.suspend is set".to_owned()),
        }
    }

    fn poll(&self, memory: &mut Memory, spec: PullSpec, settings: String, now: Now) -> Transition {
        let check = self.app.metadata.annotations.get(ApplicationSource::CHECK);
        let last = self.app.status.source.as_ref();
        // Whoever has just written the source has often just pushed to it.
        let is_edited = last.is_none_or(|last| last.observed != self.status.observed);
        let age = if memory.check.as_ref() != check || open_request(self.app).is_some() || is_edited {
            Duration::ZERO
        } else {
            memory.poll_age_max(self.source.every())
        };
        memory.check = check.cloned();
        let spec = Arc::new(spec);
        let action = Action::Poll {
            spec: spec.clone(),
            since: now.monotonic.checked_sub(age).unwrap_or(now.monotonic),
        };
        (State::Polling(Config { spec, settings }), action)
    }

    /// The objects are compared also while a revision waits or is refused.
    fn compare_if_due(
        &mut self,
        memory: &mut Memory,
        spec: Arc<PullSpec>,
        offer: Offer,
        pending: Option<SyncCondition>,
        now: Now,
    ) -> Transition {
        let self_heal = self.is_forced || self.source.mend_drift && self.closed_until.is_none();
        let is_due =
            !memory.is_compared || self_heal && !self.status.drift.is_empty() || self.app.is_pruning_due();
        if !is_due || self.status.revision.is_empty() {
            let sync_condition = pending.unwrap_or_else(|| self.sync_condition(offer));
            return self.write_status(memory, sync_condition, now);
        }
        let action = Action::Run {
            spec,
            work: Work::Compare { self_heal },
            start_at: memory.compared_at.map(|last| last + COMPARISON_PAUSE),
        };
        (State::Comparing { offer, pending }, action)
    }

    /// Returns a condition if the comparison has failed.
    fn record_comparison(
        &mut self,
        memory: &mut Memory,
        result: Result<Outcome, String>,
    ) -> Option<SyncCondition> {
        match result {
            Ok(Outcome::Compared {
                drift,
                healed,
                pruned,
            }) => {
                self.events
                    .extend((!pruned.is_empty()).then(|| Event::Pruned(pruned.join("; "))));
                self.status.drift = drift;
                memory.is_compared = true;
                if !healed.is_empty() {
                    self.events
                        .push(Event::SelfHealed(format!("restored {}", healed.join(", "))));
                }
                None
            }
            Ok(_) => None,
            Err(why) => Some(Reason::Failed.with(format!("cannot compare or mend the objects: {why}"))),
        }
    }

    /// The condition of a run in which no revision is pending and no comparison has failed.
    fn sync_condition(&self, offer: Offer) -> SyncCondition {
        let installed = SyncCondition::of_status(&self.status);
        match offer {
            Offer::Revision(_) => installed.unwrap_or_else(|| Reason::Unknown.with("")),
            // A stick is absent most of the time, which must not hide drift or a rejection.
            Offer::Absent(why) => installed
                .filter(|sync_condition| sync_condition.reason != Reason::Synced)
                .unwrap_or_else(|| Reason::Absent.with(why)),
            Offer::Failed(sync_condition) => sync_condition,
        }
    }

    fn write_status(&mut self, memory: &mut Memory, sync_condition: SyncCondition, now: Now) -> Transition {
        let pause = memory.next_pause(sync_condition.reason, self.source.every(), now.monotonic);
        let last = Condition::find(&self.app.status.conditions, Application::SYNCED);
        if last
            .is_none_or(|last| !sync_condition.reason.is_in(last) || last.message != sync_condition.message)
        {
            self.events.push(Event::SyncCondition(sync_condition.clone()));
        }
        let fetched = memory
            .fetched
            .clone()
            .map(|fetched| (fetched.revision, fetched.settings));
        (self.status.fetched, self.status.fetched_settings) = fetched.unwrap_or_default();
        let action = Action::WriteStatus(Box::new(self.status.clone()), sync_condition);
        (State::WritingStatus { pause }, action)
    }

    fn requeue(&self, pause: Duration, now: Now) -> Requeue {
        match self.closed_until {
            _ if self.suspension().is_some() => Requeue::OnChange,
            Some((opening, _)) if opening.since(now.wall) < pause => Requeue::At(opening),
            _ => Requeue::After(pause),
        }
    }
}
