//! The last step of every write: a dry run on the local state, then the proposal.

use std::sync::Arc;

use skep_access::Caller;
use skep_api::Author;
use skep_proto::request::WriteResult;
use skep_state::{Applied, Change, Effect, Outcome, Refusal, State};

use super::{ATTEMPTS, allocate, request_id::RequestId};
use crate::{clock::now, failure::Failure, format, membership::Membership, replica::Replica};

/// The options of a write.
#[derive(Clone, Debug, Default)]
pub(super) struct Commit {
    pub request_id: Option<RequestId>,
    pub dry_run: bool,
    pub author: Arc<Author>,
}

impl Commit {
    /// A write without a request id.
    pub(super) fn new(caller: &Caller, manager: String, dry_run: bool) -> Self {
        Self {
            request_id: None,
            dry_run,
            author: Arc::new(Author {
                user: caller.user.name.clone(),
                manager,
            }),
        }
    }

    pub(super) fn with_id(&self, request_id: Option<RequestId>) -> Self {
        Self {
            request_id,
            ..self.clone()
        }
    }

    /// The earlier outcome, if the request was carried out before and is remembered.
    pub(super) fn answered_before(&self, state: &State) -> Option<Outcome> {
        self.request_id.as_ref()?.answered(state)
    }

    fn id_in_log(&self, state: &State) -> &str {
        self.request_id.as_ref().map_or("", |id| id.in_log(state))
    }

    /// Optimistic write: checks a change against this server's own state, which may lag behind, and proposes it with the
    /// revision as a precondition. Falls back to [`Self::write`], with an up-to-date state, after any refusal, for a dry
    /// run, and if nothing would change.
    pub(super) async fn write_optimistic(
        &self,
        membership: &Membership,
        state: &State,
        change: Change,
    ) -> Result<Applied, OptimisticError> {
        if let Some(outcome) = self.answered_before(state) {
            return outcome.map_err(|_| OptimisticError::NeedsFreshState);
        }
        format::check_change(membership, &change)
            .await
            .map_err(OptimisticError::Failed)?;
        let tried = state.try_change(&change, now());
        if self.dry_run || !tried.is_ok_and(|applied| applied.effect != Effect::Nothing) {
            return Err(OptimisticError::NeedsFreshState);
        }
        let outcomes = membership
            .replica
            .propose(
                self.id_in_log(state),
                vec![change.by(&self.author, state.format())],
            )
            .await;
        match only(outcomes.map_err(OptimisticError::Failed)?) {
            Ok(outcome) => outcome.map_err(|_| OptimisticError::NeedsFreshState),
            Err(rejected) => Err(OptimisticError::Failed(rejected.into())),
        }
    }

    /// Writes one change, with addresses and ports for the Services in it. On a dry run, and where it would change nothing, the
    /// log is left alone.
    ///
    /// All attempts use the request's id: the log applies at most one of them, through whatever servers they come. A
    /// refused attempt does not count as an answer to the request.
    pub(super) async fn write(
        &self,
        membership: &Membership,
        state: &State,
        change: Change,
    ) -> Result<Applied, Rejected> {
        format::check_change(membership, &change)
            .await
            .map_err(Rejected::Failed)?;
        if !allocate::concerns(&change) {
            return self.write_complete(&membership.replica, state, change).await;
        }
        let mut newer = None;
        for attempt in 1.. {
            let state = newer.as_ref().unwrap_or(state);
            let complete =
                allocate::complete(&membership.replica, state, change.clone()).map_err(Rejected::Failed)?;
            match self.write_complete(&membership.replica, state, complete).await {
                // Another write got the address first: there are others.
                Err(Rejected::Refused(Refusal::Taken { .. })) if attempt < ATTEMPTS => {
                    newer = Some(membership.replica.read(false).await.map_err(Rejected::Failed)?);
                }
                written => return written,
            }
        }
        unreachable!("the last attempt returns")
    }

    async fn write_complete(
        &self,
        replica: &Replica,
        state: &State,
        change: Change,
    ) -> Result<Applied, Rejected> {
        let tried = state.try_change(&change, now());
        let nothing = matches!(&tried, Ok(applied) if applied.effect == Effect::Nothing);
        if nothing {
            return tried.map_err(Rejected::Refused);
        }
        if self.dry_run {
            return tried
                .map(|applied| without_revision(state, applied))
                .map_err(Rejected::Refused);
        }
        let outcomes = replica
            .propose(
                self.id_in_log(state),
                vec![change.by(&self.author, state.format())],
            )
            .await
            .map_err(Rejected::Failed)?;
        only(outcomes)?.map_err(Rejected::Refused)
    }
}

/// Why an optimistic write failed.
pub(super) enum OptimisticError {
    /// The state or the log refused it, or there is nothing to write: retry with an up-to-date state.
    NeedsFreshState,
    /// The result is unknown, or the log is not available.
    Failed(Failure),
}

/// Why a change was not written.
pub(super) enum Rejected {
    /// The state refused it; it may have changed since.
    Refused(Refusal),
    /// The log is not available, or the result is unknown.
    Failed(Failure),
}

impl Rejected {
    /// True if the write may succeed with the current state.
    pub(super) fn lost_a_race(&self) -> bool {
        matches!(self, Self::Refused(Refusal::Conflict { .. }))
    }
}

impl From<Rejected> for Failure {
    fn from(rejected: Rejected) -> Self {
        match rejected {
            Rejected::Refused(refusal) => refusal.into(),
            Rejected::Failed(failure) => failure,
        }
    }
}

/// The answer to clients for an applied change.
pub(super) fn result_of(applied: &Applied) -> WriteResult {
    match applied.effect {
        Effect::Added => WriteResult::Created,
        Effect::Modified | Effect::Removed => WriteResult::Configured,
        Effect::Nothing => WriteResult::Unchanged,
    }
}

fn only(outcomes: Vec<Outcome>) -> Result<Outcome, Rejected> {
    let none = || {
        Rejected::Failed(Failure::Internal(
            "an entry of one change had no outcome".to_owned(),
        ))
    };
    outcomes.into_iter().next().ok_or_else(none)
}

/// A dry run takes no revision; `kubectl diff` would show it.
fn without_revision(state: &State, mut applied: Applied) -> Applied {
    let live = state.object(applied.object.kind(), &applied.object.key());
    let revision = live.map(|live| live.meta().resource_version.clone());
    Arc::make_mut(&mut applied.object).meta_mut().resource_version = revision.unwrap_or_default();
    applied
}
