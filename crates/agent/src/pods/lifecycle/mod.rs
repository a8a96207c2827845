//! Runs a single pod: its desired and observed state, and the pure function [`step`] that plans the next actions.

mod action;
mod backoff;
mod conditions;
mod container_status;
mod desired;
mod end;
mod ephemeral;
mod goal;
mod next;
mod observed;
mod plan;
mod resize;
mod restart;
mod run;
mod sandbox;
mod start;
mod startup;
mod status;
mod status_events;
mod step;

#[cfg(test)]
mod convergence_tests;
#[cfg(test)]
mod end_tests;
#[cfg(test)]
mod ephemeral_tests;
#[cfg(test)]
mod fixture;
#[cfg(test)]
mod options_tests;
#[cfg(test)]
mod resize_tests;
#[cfg(test)]
mod restart_tests;
#[cfg(test)]
mod sidecar_tests;
#[cfg(test)]
mod step_tests;
#[cfg(test)]
mod suspension_tests;

pub(crate) use action::{Action, Work};
pub(crate) use desired::{Desired, Obstacle, REJECTED, Role, Suspension};
pub(crate) use ephemeral::{Namespaces, namespaces};
pub(crate) use observed::{Address, Failure, Hook, Image, NO_DEVICES, Observed, Probed, VolumeState};
pub(crate) use resize::{adopted_pod_resources, adopted_resources};
pub(crate) use restart::round;
pub(crate) use run::{CRASHES_LABEL, HOLDER, IMAGE_LABEL, RESOURCES_LABEL, ROUND_LABEL, Run, SANDBOX_LABEL};
pub(crate) use sandbox::sandbox;
pub(crate) use status_events::status_events;
pub(crate) use step::step;
