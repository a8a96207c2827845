//! The pure function `step`: plans a pod's next actions from its desired state, its observed state and the time.

use std::time::Duration;

use skep_api::{PodStatus, Time};

use super::{
    Action, Address, Desired, Observed, VolumeState, Work, end,
    goal::{Cause, Goal, goal},
    plan::Plan,
    start, status,
};

/// The next actions for a pod, and its status.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Step {
    /// The actions; they can run concurrently.
    pub(crate) actions: Vec<Action>,
    /// The status, which depends only on the input.
    pub(crate) status: PodStatus,
    /// True if the pod was to be removed and nothing is left of it.
    pub(crate) gone: bool,
    /// When to run the next step without a change.
    pub(crate) again_in: Option<Duration>,
}

/// Plans the next step of a pod.
pub(crate) fn step(desired: &Desired, observed: &Observed, now: Time) -> Step {
    let mut plan = Plan::new(observed, now);
    let (goal, changes_at) = goal(desired, observed, now);
    if let Some(at) = changes_at {
        plan.requeue_at(at);
    }
    if !observed.engine_away {
        match goal {
            Goal::Run if desired.suspension.is_some() => {
                end::plan_suspended(desired, observed, now, &mut plan);
            }
            Goal::Run => start::plan(desired, observed, now, &mut plan),
            Goal::Ended(Cause::Own | Cause::Deadline | Cause::Refused) => {
                end::plan_ended(desired, observed, now, &mut plan);
            }
            Goal::Ended(Cause::Evicted) | Goal::Gone => end::plan_gone(desired, observed, now, &mut plan),
        }
    }
    let status = status::status(desired, observed, goal, now, &mut plan);
    let (actions, again_in) = plan.finish();
    let gone = goal == Goal::Gone && actions.is_empty() && nothing_left(observed);
    Step {
        actions,
        status,
        gone,
        again_in,
    }
}

fn nothing_left(observed: &Observed) -> bool {
    observed.all_runs().next().is_none()
        && observed.volumes == VolumeState::Absent
        && observed.address == Address::None
        && observed.devices.is_none()
        && observed
            .working
            .iter()
            .all(|work| matches!(work, Work::Image(_) | Work::Hook(_) | Work::PreStop(_)))
}
