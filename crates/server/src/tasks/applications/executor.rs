//! [`Executor`]: carries out the actions of one [`Reconcile`], and makes no decisions.

use std::path::PathBuf;

use skep_api::{Application, ApplicationSource, Resource};
use skep_controllers::{EventNote, events};
use skep_deploy_pull_plan::{
    Action, Event, Memory, Now, Observation, PullSpec, Reconcile, Requeue, Work, unmet_dependency,
};
use skep_observe_evidence::Witness;
use tokio::time::{Instant, sleep_until};

use super::{
    Puller,
    polls::{Polls, Subscription},
    process,
    sites::{Pulling, Sites},
    spec,
    status::write_condition,
    successor::Successor,
};
use crate::{clock::now, failure::Failure, stamp::stamp_new, tasks::queue};

/// The source of events.
const COMPONENT: &str = "application-puller";

pub(super) struct Executor<'a> {
    pub puller: &'a Puller,
    pub polls: &'a Polls,
    pub sites: &'a Sites,
    pub app: &'a Application,
    pub source: &'a ApplicationSource,
}

/// An application's memory and resources between its reconciles.
#[derive(Default)]
pub(super) struct Tracked {
    pub memory: Memory,
    /// Becomes a fault if the next reconcile does not begin in time.
    pub next: Option<Witness>,
    subscription: Subscription,
    directory: Option<PathBuf>,
}

impl Executor<'_> {
    pub(super) async fn run(&self, tracked: &mut Tracked) -> Result<queue::Requeue, Failure> {
        let mut reconcile = Reconcile::new(self.app, self.source, now());
        let mut observation = Observation::Started;
        loop {
            let clocks = Now {
                wall: now(),
                monotonic: Instant::now().into_std(),
            };
            let step = reconcile.step(&mut tracked.memory, observation, clocks);
            if !self.source.site.is_empty() {
                self.sites
                    .note(self.app, Pulling::of(&tracked.memory, &step.action));
            }
            for event in &step.events {
                self.emit_event(event).await;
            }
            if step.discards_files {
                tracked.discard_files().await;
            }
            observation = match step.action {
                Action::Configure => self.configure(),
                Action::Poll { spec, since } if !self.source.site.is_empty() => {
                    tracked.directory = Some(spec.directory.clone());
                    let (offer, ended) = Box::pin(self.sites.exchange(&self.app.key(), since.into())).await;
                    Observation::Polled {
                        offer: offer.map_err(|why| why.to_string()),
                        ended: ended.into_std(),
                    }
                }
                Action::Poll { spec, since } => {
                    tracked.directory = Some(spec.directory.clone());
                    let poll = self
                        .polls
                        .get(&spec, &mut tracked.subscription, since.into())
                        .await;
                    Observation::Polled {
                        offer: poll.offer,
                        ended: poll.ended.into_std(),
                    }
                }
                Action::Run { spec, work, start_at } => {
                    if let Some(start) = start_at {
                        sleep_until(start.into()).await;
                    }
                    Box::pin(self.work(&spec, work)).await
                }
                Action::CheckDependencies(revision) => {
                    let state = self.puller.replica.view();
                    Observation::Dependencies(unmet_dependency(self.app, &revision, &|key| state.get(key)))
                }
                Action::WriteStatus(status, sync_condition) => {
                    write_condition(&self.puller.replica, self.app, &status, sync_condition).await?;
                    Observation::StatusWritten
                }
                Action::Requeue(Requeue::OnChange) => return Ok(queue::Requeue::OnChange),
                // On the wall clock, so that a step into the window is noticed.
                Action::Requeue(Requeue::After(pause)) if self.source.window.is_some() => {
                    return Ok(queue::Requeue::At(now().plus(pause)));
                }
                Action::Requeue(Requeue::After(pause)) => return Ok(queue::Requeue::After(pause)),
                Action::Requeue(Requeue::At(time)) => return Ok(queue::Requeue::At(time)),
            };
        }
    }

    async fn work(&self, spec: &PullSpec, work: Work) -> Observation {
        let running = process::work(self.puller, spec, work.clone());
        let Work::Pull(pull) = &work else {
            return Observation::Ran(running.await);
        };
        let successor = Successor {
            replica: &self.puller.replica,
            polls: self.polls,
            sites: self.sites,
            app: self.app,
            spec,
            revision: &pull.revision,
        };
        tokio::select! {
            biased;
            result = running => Observation::Ran(result),
            () = successor.wait(), if pull.may_switch => Observation::Superseded,
        }
    }

    fn configure(&self) -> Observation {
        match spec::of(&self.puller.replica, self.app, self.source) {
            Ok(spec) => Observation::Configured {
                settings: spec::settings(&spec),
                spec: Box::new(spec),
            },
            Err(why) => Observation::Misconfigured(why),
        }
    }

    /// Also writes a line to the log. Losing the event does no harm.
    async fn emit_event(&self, event: &Event) {
        let note = if event.is_warning() {
            EventNote::warning(self.app, COMPONENT, event.reason(), event.message())
        } else {
            EventNote::normal(self.app, COMPONENT, event.reason(), event.message())
        };
        tracing::info!(application = %self.app.key(), reason = note.reason, detail = note.message, "pull");
        let mut changes = events::record(&self.puller.replica.view(), &[note], "", now());
        stamp_new(&mut changes, now());
        if !changes.is_empty() {
            self.puller.replica.propose("", changes).await.ok();
        }
    }
}

impl Tracked {
    /// Deletes the files of a revision that waits, or of a process that was ended.
    pub(super) async fn discard_files(&mut self) {
        if let Some(directory) = self.directory.take() {
            tokio::fs::remove_dir_all(directory).await.ok();
        }
    }
}
