//! Supervision of rollouts, shared by deployments, stateful sets and daemon sets.
//!
//! The workload's controller reports its pods ([`Observed`]). [`Rollout::supervise`] advances the steps, and answers with
//! the next status and with how far pods may be replaced ([`Hold`]). A rollback writes the stable template into the spec, as
//! `skep rollout undo` does. All progress is in the status, so any leader continues it.

pub mod checks;
mod config;
mod health;
mod job;
mod pass;
pub(crate) mod share;
mod spec;
mod step_outcome;
mod traffic;

use skep_api::{
    IntOrString, Job, Kind, Object, ObjectKey, Pod, Resource,
    rollout::{self, Policy, RolloutPhase, RolloutStatus, Step},
};
use skep_state::StateEvent;

use crate::{
    Context, Reconciled,
    pods::{owners_of_kind, versions},
};

pub(crate) use config::ConfigController;
pub(crate) use spec::is_inherited;
pub(crate) use traffic::{Traffic, switched};

const NAME: &str = "rollout-controller";

/// A workload's pods, as its controller sees them.
pub(crate) struct Observed<'o, 'a> {
    /// Name of the current template's revision.
    pub(crate) revision: &'o str,
    /// Pods that the workload should have.
    pub(crate) size: i32,
    /// Pods that keep the old template because the spec requires it.
    pub(crate) partition: i32,
    pub(crate) min_ready_seconds: i32,
    /// Available pods of the revision.
    pub(crate) available: i32,
    /// Active pods of other revisions.
    pub(crate) old: i32,
    /// Lists the active pods of the revision; called only during a supervised rollout.
    pub(crate) new_pods: &'o dyn Fn() -> Vec<&'a Pod>,
}

/// The outcome of a pass over a rollout.
#[derive(Debug, Default)]
pub(crate) struct Rollout {
    /// `None` while the cluster's format does not have it.
    pub(crate) status: Option<RolloutStatus>,
    /// `None` if all pods may be replaced.
    pub(crate) hold: Option<Hold>,
}

/// The limit that the current step sets.
#[derive(Debug)]
pub(crate) struct Hold {
    /// The revision that is rolled out.
    pub(crate) revision: String,
    /// The revision of all other pods.
    pub(crate) stable: String,
    /// True if new pods run beside all stable ones, instead of replacing some.
    pub(crate) beside: bool,
    share: IntOrString,
}

impl Rollout {
    /// Advances the rollout. `None` if the workload itself is changed: its controller continues in the next pass.
    pub(crate) fn supervise<'a, R: Resource>(
        ctx: &Context<'a>,
        workload: &R,
        seen: &Observed<'_, 'a>,
        result: &mut Reconciled,
    ) -> Option<Self> {
        if ctx.state.format() < rollout::FORMAT {
            return Some(Self::default());
        }
        let workload = ctx.state.object(R::KIND, &workload.key())?;
        let policy = Policy::of(workload);
        let status = pass::run(ctx, workload, &policy, seen, result)?;
        if workload.rollout() == Some(&status)
            && let Some(change) = spec::tidy(workload, &status)
        {
            result.changes.push(change);
            return None;
        }
        Some(Self {
            hold: Hold::of(&policy, &status),
            status: Some(status),
        })
    }

    /// The rollout of a paused deployment: it stays at its step, and no deadline runs.
    pub(crate) fn suspended(workload: &Object) -> Self {
        let Some(mut status) = workload.rollout().cloned() else {
            return Self::default();
        };
        if status.phase != RolloutPhase::Complete {
            status.phase = RolloutPhase::Paused;
            status.message = "waiting for `skep rollout resume`".to_owned();
        }
        Self {
            hold: Hold::of(&Policy::of(workload), &status),
            status: Some(status),
        }
    }

    /// True for the revision that a rollback needs.
    pub(crate) fn is_stable(&self, revision: &str) -> bool {
        self.status
            .as_ref()
            .is_some_and(|status| status.stable_revision == revision)
    }

    /// True if the rollout stands still on purpose.
    pub(crate) fn is_waiting(&self) -> bool {
        let phase = self.status.as_ref().map(|status| status.phase);
        matches!(phase, Some(RolloutPhase::Paused | RolloutPhase::Checking))
    }
}

impl Hold {
    fn of(policy: &Policy, status: &RolloutStatus) -> Option<Self> {
        policy.step(status)?;
        let begun = &policy.steps[..=usize::from(status.step)];
        let share = begun.iter().rev().find_map(|step| match step {
            Step::Pods(share) => Some(share.clone()),
            _ => None,
        })?;
        Some(Self {
            revision: status.revision.clone(),
            stable: status.stable_revision.clone(),
            beside: policy.is_blue_green(),
            share,
        })
    }

    /// How many of `size` pods get the new template, rounded up.
    pub(crate) fn new_pods(&self, size: i32) -> i32 {
        share_of(&self.share, size, true)
    }

    /// How many of `size` pods keep the stable template, rounded up.
    pub(crate) fn stable_pods(&self, size: i32) -> i32 {
        size - share_of(&self.share, size, false)
    }
}

fn share_of(share: &IntOrString, size: i32, round_up: bool) -> i32 {
    let pods = share.scaled(size.unsigned_abs(), round_up);
    pods.and_then(|pods| i32::try_from(pods).ok())
        .map_or(size, |pods| pods.min(size))
}

/// The workload of this kind whose check is the job of the event.
pub(crate) fn owners_of_job(kind: Kind, event: &StateEvent) -> Vec<ObjectKey> {
    let (before, after) = versions::<Job>(event).unwrap_or_default();
    owners_of_kind(kind, before.map(Resource::meta), after.map(Resource::meta))
}
