//! Admission of pods: defaults and checks from their tier, limit ranges, service account, priority class and runtime class.
//!
//! Every pod passes [`pod`], whether it is created by a user, a replica set or the simulator. Stated fields win over
//! defaults. Idempotent.

mod apparmor;
mod claim;
mod ingress;
mod limits;
mod outage;
mod outlook;
mod pod_security;
mod pressure;
mod priority;
pub mod privileges;
mod rivals;
mod runtime_class;
mod selector;
mod service_account;
mod tier;
mod token;
mod unheard;
mod update;

use skep_api::{FieldError, Object, Pod, Reason, default};
use skep_state::State;

pub use limits::check as beyond_limit_ranges;
pub use outage::tolerate_outages;
pub use outlook::{future_pod, outlook};
pub use pod_security::refusal as pod_security_refusal;
pub use update::keep_additions;

/// The first format in which objects show all that Kubernetes' admission adds to them.
const ADDITIONS_SINCE: u32 = 8;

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
    limits::default_limits(state, pod);
    if let Some(tier) = tier {
        filled.extend(tier::requests(tier, pod));
        tier::note(pod, &filled);
    }
    limits::default_requests(state, pod);
    default::requests(&mut pod.spec);
    pressure::tolerate(pod);
    errors.extend(service_account::resolve(state, pod));
    errors.extend(priority::resolve(state, &mut pod.spec));
    if state.format() >= ADDITIONS_SINCE {
        errors.extend(runtime_class::resolve(state, &mut pod.spec).err());
        token::mount(&mut pod.spec);
        pod.status.qos_class = Some(pod.spec.qos_class());
    }
    crate::storage::mount_claims(state, pod);
    crate::run_once::hold_back(state, pod);
    errors.extend(limits::check(state, pod));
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
            let raised = limits::raised(state, new);
            let filled = pod_by(state, new, user)?;
            let mut told: Vec<String> = tier::told(&tier, "pod", &filled)
                .into_iter()
                .chain(raised)
                .chain(pod_security::warning(state, new, user))
                .collect();
            told.extend(outlook(state, object)?);
            Ok(told)
        }
        Object::PersistentVolumeClaim(new) => {
            claim::default_class(state, new);
            protect(state, object);
            outlook(state, object)
        }
        Object::PersistentVolume(_) => {
            protect(state, object);
            outlook(state, object)
        }
        Object::Ingress(new) => {
            ingress::default_class(state, new);
            outlook(state, object)
        }
        other => Ok([outlook(state, other)?, selector::overlaps(state, other)].concat()),
    }
}

fn protect(state: &State, object: &mut Object) {
    if state.format() >= ADDITIONS_SINCE {
        crate::storage::protect(object);
    }
}
