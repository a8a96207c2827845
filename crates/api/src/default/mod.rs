//! Defaults that depend on other fields. Constant defaults are declared at the types.

pub(crate) mod autoscaler;
pub(crate) mod certificate;
pub(crate) mod config;
pub(crate) mod definition;
pub(crate) mod job;
pub(crate) mod limits;
pub(crate) mod network_policy;
pub(crate) mod pod;
pub(crate) mod rbac;
pub(crate) mod resources;
pub(crate) mod service;
pub(crate) mod storage;
pub(crate) mod workload;

use crate::{JobSpec, Object, ObjectMeta, PodSpec, well_known};

/// The namespace of objects that do not name one.
pub const NAMESPACE: &str = "default";

/// The finalizer of a namespace, removed once its contents are gone.
pub const NAMESPACE_FINALIZER: &str = "kubernetes";

/// Fills in defaults; idempotent. Returns warnings for the author.
pub fn apply(object: &mut Object) -> Vec<String> {
    let mut warnings = Vec::new();
    if object.kind().namespaced() && object.meta().namespace.is_empty() {
        NAMESPACE.clone_into(&mut object.meta_mut().namespace);
    }
    object.apply_defaults(&mut warnings);
    warnings
}

/// Sets the defaults that pods get and templates do not: host ports on the node's network, and requests from limits. For pods of
/// a tier, [`requests`] follows once the tier has been applied.
pub fn of_pod(meta: &ObjectMeta, spec: &mut PodSpec) {
    pod::host_ports(spec);
    if !meta.labels.contains_key(well_known::TIER) {
        pod::requests(spec);
    }
}

/// Sets missing requests to the limits.
pub fn requests(spec: &mut PodSpec) {
    pod::requests(spec);
}

/// Sets the defaults that jobs get and the templates of cron jobs do not.
pub fn of_job(spec: &mut JobSpec) {
    job::counts(spec);
    spec.drop_implied_flags();
    spec.pod_replacement_policy = Some(spec.replaces());
}

/// Gives an object the defaults of the formats before [`AS_STATED_SINCE`](crate::format::AS_STATED_SINCE). Their controllers
/// take any other spelling of a template for a new revision, so an equivalent one stays as it is in `live`.
pub fn as_before_format_8(object: &mut Object, live: Option<&Object>) {
    if let Object::CronJob(cron_job) = object {
        job::counts(&mut cron_job.spec.job_template.spec);
    }
    let Some(template) = object.pod_template_mut() else {
        return;
    };
    match live.and_then(Object::pod_template) {
        Some((stored, _)) if stored.has_equivalent_spec(template) => template.spec = stored.spec.clone(),
        _ => {
            of_pod(&template.metadata, &mut template.spec);
            template.spec.drop_default_confinement();
            template.spec.enable_service_links.take_if(|enabled| *enabled);
        }
    }
}
