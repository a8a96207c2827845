//! The steps of a pass. The manager announces each one, so that a hang or a crash can be attributed to an object.

use std::sync::Arc;

use skep_api::ObjectKey;
use skep_state::State;

use crate::{
    incidents::{self, Incident},
    step::Step,
};

/// Receives the steps of a manager.
pub trait Observer: Send + Sync {
    /// The step begins, and the previous one has ended.
    fn begin(&self, step: Step<'_>);
}

/// The observer, and the steps that are set aside.
#[derive(Default)]
pub(super) struct Steps {
    observer: Option<Arc<dyn Observer>>,
    set_aside: Vec<Incident>,
}

impl Steps {
    pub(super) fn observed_by(observer: Arc<dyn Observer>) -> Self {
        Self {
            observer: Some(observer),
            set_aside: Vec::new(),
        }
    }

    /// Reads the steps that are set aside. True if one no longer is: it has missed changes.
    pub(super) fn refresh(&mut self, state: &State) -> bool {
        let before = std::mem::replace(&mut self.set_aside, incidents::set_aside(state));
        before.iter().any(|incident| !self.set_aside.contains(incident))
    }

    /// True if the task's work on this object is set aside.
    pub(super) fn skips(&self, task: &str, uid: &str) -> bool {
        self.set_aside
            .iter()
            .any(|incident| incident.is_of(Step::of_uid(task, &ObjectKey::cluster(uid))))
    }

    /// Announces a step; false if it is set aside.
    pub(super) fn begin(&self, step: Step<'_>) -> bool {
        if self.set_aside.iter().any(|incident| incident.is_of(step)) {
            return false;
        }
        if let Some(observer) = &self.observer {
            observer.begin(step);
        }
        true
    }
}
