//! [`Reconcile`]: one run for one application. It looks at the source, then installs a new revision or compares the objects.

use std::{path::PathBuf, time::Duration};

use skep_api::{Application, ApplicationSource, Condition, Resource, SourceStatus, Time};
use skep_controllers::{EventNote, events};
use skep_deploy_pull_plan::{Outcome, PullSpec, Work, short_revision};
use skep_sys::Backoff;
use tokio::time::Instant;

use super::{
    Puller,
    polls::{Polls, Subscription},
    process,
    spec::{self, origin, settings},
    status::write_verdict,
};
use crate::{clock::now, failure::Failure, stamp::stamp_new, tasks::queue::Again};

/// The source of events.
const COMPONENT: &str = "application-puller";

/// The least time between two comparisons, so that a fight with another controller stays cheap.
const COMPARISON_PAUSE: Duration = Duration::from_secs(2);

/// The first pause after a failure; it doubles up to the source's interval.
const RETRY_MIN: Duration = Duration::from_secs(5);

/// A site reports a revision as failed once it could not be applied this often in a row.
const ATTEMPTS_BEFORE_REPORT: usize = 3;

/// What a server remembers of an application between its turns. Losing it costs one more poll and comparison.
#[derive(Default)]
pub(super) struct Memory {
    /// True while nobody has changed an object since the last comparison.
    pub is_compared: bool,
    compared_at: Option<Instant>,
    /// The last value of the annotation that asks for a poll.
    check: Option<String>,
    subscription: Subscription,
    looked_at: Option<Instant>,
    /// The revision that waits for the window, with its settings.
    fetched: Option<(String, String)>,
    unapplied: Option<Unapplied>,
    retry: Option<Backoff>,
    directory: Option<PathBuf>,
}

/// A revision that is fetched, and that the last attempts could not apply.
struct Unapplied {
    revision: String,
    cause: String,
    attempts: usize,
}

pub(super) struct Reconcile<'a> {
    pub puller: &'a Puller,
    pub polls: &'a Polls,
    pub app: &'a Application,
    pub source: &'a ApplicationSource,
    pub memory: &'a mut Memory,
}

/// The reason and the message of the condition `Synced`.
pub(super) type Verdict = (&'static str, String);

impl Memory {
    /// Deletes the files of a revision that waits, or of a process that was ended.
    pub(super) async fn discard(&mut self) {
        self.fetched = None;
        if let Some(directory) = self.directory.take() {
            tokio::fs::remove_dir_all(directory).await.ok();
        }
    }
}

impl Reconcile<'_> {
    pub(super) async fn run(mut self) -> Result<Again, Failure> {
        let source = self.source;
        let mut status = self.app.status.source.clone().unwrap_or_default();
        status.observed = source.fingerprint();
        let request = self.annotation(ApplicationSource::SYNC).unwrap_or_default();
        let is_forced =
            std::mem::replace(&mut status.request, request.clone()) != request && !request.is_empty();
        let closed = source
            .window
            .as_ref()
            .filter(|_| !is_forced)
            .and_then(|window| window.closed_until(now()));
        let result = match source.suspend {
            true => Ok(("Suspended", "spec.source.suspend is set".to_owned())),
            false => self.sync(&mut status, is_forced, closed.as_ref()).await,
        };
        let mut pause = source.every();
        if result.is_err() {
            pause = pause.min(
                self.memory
                    .retry
                    .get_or_insert(Backoff::new(RETRY_MIN, pause.max(RETRY_MIN)))
                    .next_delay(),
            );
        } else {
            self.memory.retry = None;
            // The applications of one source then have their turns together, and share one poll.
            pause = pause.saturating_sub(self.memory.looked_at.map(|at| at.elapsed()).unwrap_or_default());
        }
        let (reason, message) = result.unwrap_or_else(|verdict| verdict);
        let last = Condition::find(&self.app.status.conditions, Application::SYNCED);
        if last.is_none_or(|last| (&*last.reason, &last.message) != (reason, &message)) {
            let is_calm = matches!(
                reason,
                "Synced" | "Waiting" | "Upgrading" | "Absent" | "Suspended"
            );
            let note = if is_calm {
                EventNote::normal
            } else {
                EventNote::warning
            };
            self.note(note(self.app, COMPONENT, reason, message.clone()))
                .await;
        }
        write_verdict(&self.puller.replica, self.app, &status, (reason, message)).await?;
        Ok(match closed {
            _ if source.suspend => Again::OnChange,
            Some((opening, _)) if opening.since(now()) < pause => Again::At(opening),
            _ => Again::After(pause),
        })
    }

    /// An error is tried again soon.
    async fn sync(
        &mut self,
        status: &mut SourceStatus,
        is_forced: bool,
        closed: Option<&(Time, String)>,
    ) -> Result<Verdict, Verdict> {
        let spec = spec::of(&self.puller.replica, self.app, self.source);
        let mut spec = spec.map_err(|why| ("Misconfigured", why))?;
        if let (Some(report), Some(unapplied)) = (&mut spec.report, &self.memory.unapplied)
            && unapplied.attempts >= ATTEMPTS_BEFORE_REPORT
        {
            (report.revision, report.rejection) = (unapplied.revision.clone(), unapplied.cause.clone());
        }
        self.memory.directory = Some(spec.directory.clone());
        let offered = self.offered(&spec, is_forced).await;
        // A revision that the source has withdrawn, as a halted channel does, no longer waits for the window.
        let is_withdrawn = |(fetched, _): &mut (String, String)| match &offered {
            Ok(revision) => revision != fetched,
            Err((reason, _)) => *reason == "Absent" && !self.source.channel.is_empty(),
        };
        self.memory.fetched.take_if(is_withdrawn);
        let advanced = self
            .advance(&spec, offered.as_ref().ok(), status, is_forced, closed)
            .await;
        // Also while a revision waits or is refused.
        let self_heal = is_forced || self.source.mend_drift && closed.is_none();
        let is_due =
            !self.memory.is_compared || self_heal && !status.drift.is_empty() || self.app.is_pruning_due();
        let compared = match is_due && !status.revision.is_empty() {
            true => self.compare(&spec, self_heal, status).await,
            false => Ok(()),
        };
        if let Some(waiting) = advanced? {
            return Ok(waiting);
        }
        compared?;
        match (offered, verdict(status)) {
            // An empty slot for a stick is the rule.
            (Err(absent @ ("Absent", _)), found) => {
                Ok(found.filter(|(reason, _)| *reason != "Synced").unwrap_or(absent))
            }
            (Err(fault), _) => Err(fault),
            (Ok(_), found) => Ok(found.unwrap_or_default()),
        }
    }

    /// Pulls the offered revision if it is new. Returns a verdict if that has to wait for the window.
    async fn advance(
        &mut self,
        spec: &PullSpec,
        offered: Option<&String>,
        status: &mut SourceStatus,
        is_forced: bool,
        closed: Option<&(Time, String)>,
    ) -> Result<Option<Verdict>, Verdict> {
        let settings = settings(spec);
        let waiting = self
            .memory
            .fetched
            .clone()
            .filter(|(_, fetched_with)| *fetched_with == settings);
        let waiting = waiting.map(|(revision, _)| revision);
        let is_new =
            |revision: &String| is_forced || (revision, &settings) != (&status.revision, &status.settings);
        // A revision that was fetched is switched to also without a link.
        let Some(revision) = offered.or(waiting.as_ref()).cloned().filter(is_new) else {
            return Ok(None);
        };
        if closed.is_none() || waiting.as_ref() != Some(&revision) {
            // Whoever names another source or asks for a sync may mean to go back.
            let is_same_origin = origin(&status.settings) == origin(&settings);
            let work = Work::Pull {
                revision: revision.clone(),
                may_switch: closed.is_none(),
                not_before: status.signed_at.filter(|_| is_same_origin && !is_forced),
            };
            let pulled = self.pull(spec, work, (revision.clone(), settings), status).await;
            // It may have been applied in part: if the source returns to the last revision, that has to be installed again.
            pulled.inspect_err(|_| status.settings = origin(&status.settings).to_owned())?;
        }
        let waits = |(_, opening): &(Time, String)| {
            format!(
                "{} is fetched, and waits for the window at {opening}",
                short_revision(&revision)
            )
        };
        Ok(closed
            .filter(|_| self.memory.fetched.is_some())
            .map(|closed| ("Waiting", waits(closed))))
    }

    async fn offered(&mut self, spec: &PullSpec, is_forced: bool) -> Result<String, Verdict> {
        let check = self.annotation(ApplicationSource::CHECK);
        let at = Instant::now();
        // Whoever has just written the source has often just pushed to it.
        let is_seen = self
            .app
            .status
            .source
            .as_ref()
            .is_some_and(|status| status.observed == self.source.fingerprint());
        let is_asked =
            std::mem::replace(&mut self.memory.check, check.clone()) != check || is_forced || !is_seen;
        let age = match self.memory.retry {
            _ if is_asked => Duration::ZERO,
            Some(_) => RETRY_MIN.min(self.source.every()) / 2,
            None => self.source.every() / 2,
        };
        let poll = self
            .polls
            .get(
                spec,
                &mut self.memory.subscription,
                at.checked_sub(age).unwrap_or(at),
            )
            .await;
        self.memory.looked_at = Some(poll.ended);
        let ApplicationSource {
            folder: directory,
            site,
            path,
            ..
        } = self.source;
        let fault = if directory.is_empty() {
            "Unreachable"
        } else {
            "Failed"
        };
        match poll.offer.map_err(|why| (fault, why))? {
            offer if offer.is_empty() && !site.is_empty() => Err((
                "Absent",
                format!("{} has no release for the site {site}", self.source.location().1),
            )),
            offer if offer.is_empty() && !directory.is_empty() => Err((
                "Absent",
                format!("{directory} has no bundle {path}").trim_end().to_owned(),
            )),
            offer => {
                skep_deploy_pull_plan::choose_revision(self.source, &offer).map_err(|why| ("Failed", why))
            }
        }
    }

    async fn pull(
        &mut self,
        spec: &PullSpec,
        work: Work,
        (revision, settings): (String, String),
        status: &mut SourceStatus,
    ) -> Result<(), Verdict> {
        let failed = |why| ("Failed", format!("{}: {why}", short_revision(&revision)));
        let (outcome, warnings) = process::work(self.puller, spec, work).await.map_err(failed)?;
        if let Some(warnings) = warnings {
            let message = format!("{}: {warnings}", short_revision(&revision));
            self.note(EventNote::warning(
                self.app,
                COMPONENT,
                "InstalledWithWarnings",
                message,
            ))
            .await;
        }
        let earlier = self
            .memory
            .unapplied
            .take()
            .filter(|earlier| earlier.revision == revision);
        let (failure, signed_at) = match outcome {
            Outcome::Unapplied(cause) => {
                self.memory.unapplied = Some(Unapplied {
                    revision: revision.clone(),
                    cause: cause.clone(),
                    attempts: earlier.map_or(0, |earlier| earlier.attempts) + 1,
                });
                return Err(failed(cause));
            }
            Outcome::Installed(signed_at) => (String::new(), signed_at),
            Outcome::Upgrading(progress) => return Err(("Upgrading", progress)),
            Outcome::Rejected(why) => (why, status.signed_at),
            _ => {
                self.memory.fetched = Some((revision, settings));
                return Ok(());
            }
        };
        self.memory.discard().await;
        // The objects of a chart that the revision leaves as it is may still differ.
        self.memory.is_compared = false;
        (status.revision, status.settings, status.failure, status.signed_at) =
            (revision, settings, failure, signed_at);
        Ok(())
    }

    async fn compare(
        &mut self,
        spec: &PullSpec,
        self_heal: bool,
        status: &mut SourceStatus,
    ) -> Result<(), Verdict> {
        if let Some(last) = self.memory.compared_at {
            tokio::time::sleep_until(last + COMPARISON_PAUSE).await;
        }
        let outcome = process::work(self.puller, spec, Work::Compare { self_heal }).await;
        self.memory.compared_at = Some(Instant::now());
        if let (Outcome::Compared { drift, healed }, _) =
            outcome.map_err(|why| ("Failed", format!("cannot compare or mend the objects: {why}")))?
        {
            (status.drift, self.memory.is_compared) = (drift, true);
            if !healed.is_empty() {
                self.note(EventNote::normal(
                    self.app,
                    COMPONENT,
                    "Mended",
                    format!("restored {}", healed.join(", ")),
                ))
                .await;
            }
        }
        Ok(())
    }

    /// An event, and a line in the log. Losing the event does no harm.
    async fn note(&self, note: EventNote) {
        tracing::info!(application = %self.app.key(), reason = note.reason, detail = note.message, "pull");
        let mut changes = events::record(&self.puller.replica.view(), &[note], "", now());
        stamp_new(&mut changes, now());
        if !changes.is_empty() {
            self.puller.replica.propose("", changes).await.ok();
        }
    }

    fn annotation(&self, key: &str) -> Option<String> {
        self.app.metadata.annotations.get(key).cloned()
    }
}

/// `None` before the first revision.
fn verdict(status: &SourceStatus) -> Option<Verdict> {
    let revision = short_revision(&status.revision);
    Some(match (&status.failure, &status.drift[..]) {
        _ if revision.is_empty() => return None,
        (failure, _) if !failure.is_empty() => ("Rejected", format!("{revision}: {failure}")),
        (_, []) => ("Synced", revision),
        (_, drift) => (
            "Drifted",
            format!("changed since the last release: {}", drift.join(", ")),
        ),
    })
}
