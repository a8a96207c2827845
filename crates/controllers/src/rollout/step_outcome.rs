//! The outcome of one step of a rollout.

use skep_api::rollout::RolloutPhase;

/// Where a step stands.
pub(super) enum StepOutcome {
    Done,
    /// The phase meanwhile, and what is awaited.
    Wait(RolloutPhase, String),
    /// The rollout is to be rolled back, for this reason.
    RollBack(String),
}
