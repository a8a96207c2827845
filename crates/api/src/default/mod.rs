//! Defaults that depend on other fields. Constant defaults are declared at the types.

pub(crate) mod autoscaler;
pub(crate) mod certificate;
pub(crate) mod config;
pub(crate) mod definition;
pub(crate) mod job;
pub(crate) mod limits;
pub(crate) mod network_policy;
pub(crate) mod pod;
pub(crate) mod quota;
pub(crate) mod rbac;
pub(crate) mod service;
pub(crate) mod storage;
pub(crate) mod workload;

pub(crate) use quota::is_absent;

use crate::{Object, ObjectMeta, PodSpec, well_known};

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

/// Sets missing requests to the limits. For pods of a tier, this happens after the tier has been applied.
pub fn requests(spec: &mut PodSpec) {
    pod::requests(spec);
}

pub(crate) fn has_tier(meta: &ObjectMeta) -> bool {
    meta.labels.contains_key(well_known::TIER)
}
