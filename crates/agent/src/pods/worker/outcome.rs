//! How an action ended, and what is seen because of it.

use skep_agent_runtime::{ContainerId, RuntimeError};
use skep_api::{ResourceRequirements, Time};

use crate::{
    eviction::Evicted,
    pods::lifecycle::{Failure, Hook, Image, Observed, Run, VolumeState, Work},
};

/// An action's observations; on failure, those made so far and the error.
pub(super) type ActionResult = Result<Vec<Observation>, (Vec<Observation>, Problem)>;

/// Digits of the engine's ids.
const ID_LENGTH: usize = 64;

/// How an action ended.
#[derive(Debug)]
pub(super) struct Outcome {
    /// The action's target; `None` for an unplanned inspection of a container.
    pub(super) work: Option<Work>,
    /// The new observations.
    pub(super) seen: Vec<Observation>,
    /// Why it failed, if it did.
    pub(super) failure: Option<Problem>,
}

/// Something that is seen because of an action.
#[derive(Debug)]
pub(super) enum Observation {
    Volumes(VolumeState),
    Image(String, Image),
    /// The image of a container is not there any more.
    NoImage(String),
    /// A run of a container by name.
    Run(String, Run),
    Gone(ContainerId),
    Hook(ContainerId, Hook),
    /// A run has these resources now.
    Resized(ContainerId, ResourceRequirements),
    /// The pod has these resources of its own now.
    PodResized(ResourceRequirements),
    /// The pod uses more of the node than it may.
    Evicted(Evicted),
}

/// Why an action failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Problem {
    pub(super) reason: &'static str,
    pub(super) message: String,
    /// The engine was unavailable, which is not the pod's fault.
    pub(super) passing: bool,
    /// The engine is at fault, not the request.
    pub(super) engine: bool,
}

impl Problem {
    pub(super) fn new(reason: &'static str, message: impl Into<String>) -> Self {
        Self {
            reason,
            message: message.into(),
            passing: false,
            engine: false,
        }
    }

    /// A failure of the engine.
    pub(super) fn engine(reason: &'static str, error: &RuntimeError) -> Self {
        let passing = matches!(error, RuntimeError::Unavailable(_));
        Self {
            passing,
            engine: !passing && !matches!(error, RuntimeError::Invalid(_)),
            ..Self::new(reason, error.to_string())
        }
    }

    /// A failure to have an image, which mostly is its registry's or its name's.
    pub(super) fn image(error: &RuntimeError) -> Self {
        Self {
            engine: false,
            ..Self::engine("ErrImagePull", error)
        }
    }
}

impl Outcome {
    pub(super) fn of(
        work: Option<Work>,
        result: Result<Vec<Observation>, (Vec<Observation>, Problem)>,
    ) -> Self {
        match result {
            Ok(seen) => Self {
                work,
                seen,
                failure: None,
            },
            Err((seen, problem)) => Self {
                work,
                seen,
                failure: Some(problem),
            },
        }
    }

    /// Takes it in.
    pub(super) fn apply(self, observed: &mut Observed, now: Time) {
        for seen in self.seen {
            seen.apply(observed);
        }
        let Some(work) = self.work else { return };
        observed.working.remove(&work);
        if let Work::Stop(id) = &work {
            observed.stopping.remove(id);
        }
        match self.failure {
            None => drop(observed.failed.remove(&work)),
            Some(problem) => {
                let known = observed.failed.get(&work);
                let before = known.map_or(0, |failure| failure.count);
                let known = known.filter(|known| is_same(&known.message, &problem.message));
                let count = if problem.passing {
                    before
                } else {
                    before.saturating_add(1)
                };
                let failure = Failure {
                    reason: problem.reason,
                    // A status that repeats one error with another id each time would be written each time.
                    message: known.map_or(problem.message, |known| known.message.clone()),
                    at: now,
                    count,
                    engine: problem.engine,
                };
                observed.failed.insert(work, failure);
            }
        }
    }
}

/// True for words that differ at most in the ids of what the engine has made for one try.
pub(super) fn is_same(one: &str, other: &str) -> bool {
    let is_id = |word: &&str| word.len() == ID_LENGTH && word.bytes().all(|byte| byte.is_ascii_hexdigit());
    let words = |text: &str| -> Vec<String> {
        let words = text.split(|letter: char| !letter.is_ascii_alphanumeric());
        words.filter(|word| !is_id(word)).map(str::to_owned).collect()
    };
    one == other || words(one) == words(other)
}

impl Observation {
    fn apply(self, observed: &mut Observed) {
        match self {
            Self::Volumes(state) => observed.volumes = state,
            Self::Image(container, image) => drop(observed.images.insert(container, image)),
            Self::NoImage(container) => drop(observed.images.remove(&container)),
            Self::Run(container, run) => observed.observe_run(&container, run),
            Self::Gone(id) => observed.forget(&id),
            Self::Hook(id, hook) => drop(observed.hooks.insert(id, hook)),
            Self::Resized(id, resources) => observed.resize(&id, resources),
            Self::PodResized(resources) => observed.resources = Some(Box::new(resources)),
            Self::Evicted(why) => observed.evicted = Some(why),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_that_differs_only_in_an_id_stays_as_it_was_reported() {
        let words = |id: &str| format!("endpoint web ({}): port is already allocated", id.repeat(64));
        let mut observed = Observed::default();
        let mut fail = |message: String| {
            let problem = Problem::engine("RunContainerError", &RuntimeError::Engine(message));
            let outcome = Outcome::of(Some(Work::Holder), Err((Vec::new(), problem)));
            outcome.apply(&mut observed, Time::default());
            let failure = &observed.failed[&Work::Holder];
            (failure.count, failure.message.clone())
        };
        assert_eq!(fail(words("a")), (1, words("a")));
        assert_eq!(fail(words("b")), (2, words("a")));
        assert_eq!(fail("no space left".to_owned()), (3, "no space left".to_owned()));
    }
}
