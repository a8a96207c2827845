//! Builds the messages that tell how far a workload is, and what it waits for.

use skep_api::{Object, rollout::Stage};

use crate::{Rollout, Wait, rollout::State, wait::Reason};

impl Rollout {
    /// The rollout of a Deployment, StatefulSet or DaemonSet.
    pub fn of(object: &Object) -> Option<Self> {
        let progress = object.progress()?;
        let (state, message) = match Stage::of(object)? {
            Stage::Waiting(message) => (State::Progressing, message),
            Stage::Finished(message) => (State::Complete, message),
            Stage::Failed(message) => (State::Failed, message),
            Stage::Manual => (State::Manual, Stage::MANUAL.to_owned()),
        };
        Some(Self {
            state: state.into(),
            message,
            generation: object.meta().generation,
            desired: progress.desired,
            updated: progress.updated,
            available: progress.available,
        })
    }
}

impl Wait {
    /// The message completes a sentence that begins with "Waiting for".
    pub fn new(reason: Reason, message: impl Into<String>) -> Self {
        Self {
            reason: reason.into(),
            message: message.into(),
            ..Self::default()
        }
    }
}
