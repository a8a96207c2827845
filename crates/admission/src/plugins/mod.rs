//! Admission of pods: defaults and checks from their tier, limit ranges, service account, priority class and runtime class.
//!
//! Every pod passes [`pod`], whether it is created by a user, a replica set or the simulator. Stated fields win over
//! defaults. Idempotent.

mod apparmor;
pub mod claim;
mod default_tolerations;
mod foreign_controllers;
pub mod image_volumes;
pub mod ingress;
mod limit_ranger;
mod memory_pressure;
mod missing_owners;
pub mod mutual_tls;
mod pod_security;
mod priority;
pub mod run_once;
mod runtime_class;
mod selector;
mod service_account;
mod storage_protection;
mod template_warnings;
mod tier;
mod token;
mod update;

use skep_api::{FieldError, Object, Pod, Reason, default};
use skep_state::State;

use crate::well_known::ADDITIONS_SINCE;

pub use default_tolerations::add as add_default_tolerations;
pub use limit_ranger::check as beyond_limit_ranges;
pub use pod_security::refusal as pod_security_refusal;
pub use template_warnings::{check, future_pod};
pub use update::keep_additions;

/// True if the errors are violations of the cluster's policies, not invalid fields.
pub fn forbids(errors: &[FieldError]) -> bool {
    errors.iter().all(|error| error.reason == Reason::Forbidden)
}

/// Applies defaults to the pod; returns a description of those from its tier.
///
/// # Errors
/// If its tier, service account or one of its classes is unknown, or it exceeds the limits of its namespace.
pub fn pod(state: &State, pod: &mut Pod) -> Result<Vec<String>, Vec<FieldError>> {
    pod_by(state, pod, None)
}

fn pod_by(state: &State, pod: &mut Pod, user: Option<&str>) -> Result<Vec<String>, Vec<FieldError>> {
    default::of_pod(&pod.metadata, &mut pod.spec);
    let mut errors = Vec::new();
    let tier = tier::of_pod(state, pod).unwrap_or_else(|error| {
        errors.push(error);
        None
    });
    let mut filled = Vec::new();
    if let Some(tier) = tier {
        let selector = tier::selector_of(state, pod);
        filled.extend(tier::placement(state, tier, pod, selector));
    }
    limit_ranger::default_limits(state, pod);
    if let Some(tier) = tier {
        filled.extend(tier::requests(tier, pod));
        tier::note(pod, &filled);
    }
    limit_ranger::default_requests(state, pod);
    default::requests(&mut pod.spec);
    memory_pressure::tolerate(pod);
    errors.extend(service_account::resolve(state, pod));
    errors.extend(priority::resolve(state, &mut pod.spec));
    if state.format() >= ADDITIONS_SINCE {
        errors.extend(runtime_class::resolve(state, &mut pod.spec).err());
        token::mount(&mut pod.spec);
        pod.status.qos_class = Some(pod.spec.qos_class());
    }
    image_volumes::mount_claims(state, pod);
    run_once::hold_back(state, pod);
    errors.extend(limit_ranger::check(state, pod));
    errors.extend(pod_security::admit(state, pod, user));
    if errors.is_empty() {
        Ok(filled)
    } else {
        Err(errors)
    }
}

/// As [`pod`], for a new object of any kind; only pods, claims, volumes and Ingresses are changed.
///
/// # Errors
/// As [`pod`], and if the tier of a template is unknown.
pub fn object(state: &State, object: &mut Object) -> Result<Vec<String>, Vec<FieldError>> {
    object_by(state, object, None)
}

/// As [`object`], written by a user, who may be exempt from the Pod Security Standards.
///
/// # Errors
/// As [`object`].
pub fn object_by(
    state: &State,
    object: &mut Object,
    user: Option<&str>,
) -> Result<Vec<String>, Vec<FieldError>> {
    match object {
        Object::Pod(new) => {
            let tier = tier::name(&new.metadata).unwrap_or_default().to_owned();
            let raised = limit_ranger::raised(state, new);
            let filled = pod_by(state, new, user)?;
            let mut warnings: Vec<String> = tier::warning(&tier, "pod", &filled)
                .into_iter()
                .chain(raised)
                .chain(pod_security::warning(state, new, user))
                .collect();
            warnings.extend(check(state, object)?);
            Ok(warnings)
        }
        Object::PersistentVolumeClaim(new) => {
            claim::default_class(state, new);
            storage_protection::protect(state, object);
            check(state, object)
        }
        Object::PersistentVolume(_) => {
            storage_protection::protect(state, object);
            check(state, object)
        }
        Object::Ingress(new) => {
            ingress::default_class(state, new);
            check(state, object)
        }
        other => Ok([check(state, other)?, selector::overlaps(state, other)].concat()),
    }
}
