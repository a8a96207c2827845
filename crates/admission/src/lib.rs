//! Admission: the defaults, checks and warnings that an object passes before it is stored. Pure.
//!
//! [`STEPS`] is the one ordered list, and [`plugins`] has its rules. The server walks the list for each write of a client;
//! controllers and the simulator run the steps that need no server. Where admission predicts the work of a controller, both use
//! the same function of this crate: [`owners`], [`load_balancer`], [`gateway`], [`certificates`].

pub mod certificates;
pub mod gateway;
pub mod grants;
pub mod image_policies;
pub mod load_balancer;
pub mod marks;
pub mod older_agents;
pub mod owners;
pub mod plugins;
pub mod privileges;
mod review;
mod server_step;
mod steps;
pub mod well_known;

use skep_api::{FieldError, Object, Pod, Reason};
use skep_state::State;

pub use self::{
    plugins::{
        limit_ranger::check as beyond_limit_ranges, pod_security::refusal as pod_security_refusal,
        template_warnings::future_pod, update::keep_additions,
    },
    review::{Operation, Outcome, Review, Step},
    server_step::ServerStep,
    steps::STEPS,
};

/// Begins the admission of an object by [`STEPS`], without an author and without default tolerations.
pub fn review(state: &State) -> Review<'_> {
    Review::new(state, STEPS)
}

/// Admits a new pod; returns a description of the defaults from its tier.
///
/// # Errors
/// As [`Review::admit_pod`].
pub fn pod(state: &State, pod: &mut Pod) -> Result<Vec<String>, Vec<FieldError>> {
    review(state).admit_pod(pod)
}

/// Admits a new object of any kind.
///
/// # Errors
/// As [`Review::admit`].
pub fn object(state: &State, object: &mut Object) -> Outcome {
    review(state).admit(object)
}

/// Checks an object without changing it, as for an update.
///
/// # Errors
/// The first refusal by a [`Step::Check`].
pub fn check(state: &State, object: &Object) -> Outcome {
    review(state).check(object)
}

/// True if the errors are violations of the cluster's policies, not invalid fields.
pub fn forbids(errors: &[FieldError]) -> bool {
    errors.iter().all(|error| error.reason == Reason::Forbidden)
}
