//! One term of leadership: follow changes, decide, write, repeat.

use std::{sync::Arc, time::Duration};

use skep_controllers::{Draft, Manager, Moment, Work, WriteOutcome};
use skep_state::{Refusal, State, StateEvent};
use skep_store::ProposeError;
use tokio::time::Instant;

use super::{entry::Entries, incident, watchdog::Watchdog};
use crate::{
    clock::now,
    stamp::stamp_new,
    tasks::{
        controllers::{Admission, Controllers},
        journal::Journal,
    },
};

/// Delay after the log could not be written.
const FAILURE_PAUSE: Duration = Duration::from_millis(500);

struct Term {
    controllers: Arc<Controllers>,
    began: Instant,
    manager: Manager,
    entries: Entries,
    admission: Admission,
}

/// Runs a term until dropped. `None` if a step hangs: it is set aside, and the next term goes on without it.
pub(crate) async fn run(controllers: &Arc<Controllers>, journal: &Arc<Journal>) -> Option<()> {
    let watchdog = Watchdog::new(journal.clone());
    let report = |step, cause| incident::record(&controllers.replica, step, cause);
    let state = controllers.replica.state();
    let observer = watchdog.clone();
    let shared = controllers.clone();
    controllers.agents.leases.grant(&state);
    let begin = move || Box::new(Term::new(shared, Manager::observed(&state, observer)));
    let mut term = watchdog.run(true, begin, report).await?;
    let mut revisions = controllers.replica.revisions();
    loop {
        revisions.borrow_and_update();
        let state = controllers.replica.state();
        let has_news = term.manager.backlog(&state) > 0;
        let pass = move || {
            term.follow(&state);
            let draft = term.decide(&state);
            (term, draft)
        };
        let draft;
        (term, draft) = watchdog.run(has_news, pass, report).await?;
        if !draft.is_empty() {
            term.write(draft).await;
            continue;
        }
        if term.manager.is_ready() {
            // A new leader starts with a full resync: it has to send heartbeats and answer calls meanwhile.
            tokio::task::yield_now().await;
            continue;
        }
        let timer = term
            .manager
            .next_at(term.began.elapsed())
            .and_then(|at| term.began.checked_add(at));
        tokio::select! {
            changed = revisions.changed() => if changed.is_err() { return Some(()) },
            () = term.admission.progress() => {}
            () = sleep_until(timer) => {}
        }
    }
}

impl Term {
    fn new(controllers: Arc<Controllers>, manager: Manager) -> Self {
        Self {
            admission: Admission::new(controllers.writer.clone()),
            controllers,
            began: Instant::now(),
            manager,
            entries: Entries::new(),
        }
    }

    fn follow(&mut self, state: &State) {
        let leases = &self.controllers.agents.leases;
        let on_event = |event: &StateEvent| leases.follow(state, event);
        self.manager.follow(state, self.began.elapsed(), on_event);
    }

    fn decide(&mut self, state: &State) -> Draft {
        let wall = now();
        let mut draft = self.admission.decide(
            &mut self.manager,
            &Moment {
                state,
                wall,
                at: self.began.elapsed(),
                leases: &|names| self.controllers.agents.leases.of(names.iter().copied(), wall),
                settings: &self.controllers.replica.settings,
            },
        );
        stamp_new(&mut draft.changes, wall);
        draft
    }

    async fn write(&mut self, draft: Draft) {
        let results = self.entries.propose(draft, &self.controllers.replica).await;
        let at = self.began.elapsed();
        let mut failure = None;
        for (origin, result) in results {
            let write_outcome = match &result {
                Ok(Ok(_)) => WriteOutcome::Accepted,
                Ok(Err(refusal)) => WriteOutcome::Refused(refusal),
                Err(_) => WriteOutcome::NotWritten,
            };
            if let Some((controller, work, refusal)) = self.manager.settle(origin, write_outcome, at) {
                report(controller, &work, refusal);
            }
            // Oversized changes are retried in smaller entries.
            let error = result
                .err()
                .filter(|error| !matches!(error, ProposeError::TooLarge { .. }));
            failure = error.or(failure);
        }
        if let Some(error) = failure {
            pause(&error).await;
        }
    }
}

/// Conflicts are part of normal operation; anything else is logged.
fn report(controller: &str, work: &Work, refusal: &Refusal) {
    match refusal {
        Refusal::Conflict { .. }
        | Refusal::NotFound { .. }
        | Refusal::AlreadyExists { .. }
        | Refusal::Taken { .. } => {
            tracing::debug!(controller, key = %work.key, %refusal, "lost a race");
        }
        _ => tracing::warn!(controller, key = %work.key, %refusal, "a change was refused"),
    }
}

async fn pause(error: &ProposeError) {
    tracing::warn!(%error, "cannot append to the Raft log");
    tokio::time::sleep(FAILURE_PAUSE).await;
}

async fn sleep_until(timer: Option<Instant>) {
    match timer {
        Some(at) => tokio::time::sleep_until(at).await,
        None => std::future::pending().await,
    }
}
