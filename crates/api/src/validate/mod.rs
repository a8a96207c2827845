//! Validation of objects, kind by kind. Defaults must have been applied before.

pub(crate) mod access;
pub(crate) mod address_pool;
pub(crate) mod admission_policy;
mod affinity;
pub(crate) mod alert_policy;
pub(crate) mod application_rendering;
pub(crate) mod application_source;
pub(crate) mod autoscaler;
pub(crate) mod backup_schedule;
pub(crate) mod certificate;
pub(crate) mod claim;
pub(crate) mod config;
mod container;
mod container_restart;
pub(crate) mod cron_job;
pub(crate) mod daemon_set;
pub(crate) mod definition;
pub(crate) mod dns01;
pub(crate) mod endpoints;
mod env;
pub(crate) mod event;
mod failure_policy;
pub(crate) mod host_device;
pub(crate) mod image;
pub(crate) mod image_policy;
pub(crate) mod ingress;
pub(crate) mod issuer;
pub(crate) mod job;
pub(crate) mod meta;
pub(crate) mod namespace;
pub(crate) mod network_policy;
pub(crate) mod node;
pub(crate) mod pod;
pub(crate) mod pod_security_configuration;
pub(crate) mod policy;
mod probe;
pub(crate) mod quota;
mod resource_claims;
pub(crate) mod resources;
mod rollout;
pub(crate) mod scan_report;
mod scheduling;
pub(crate) mod secret_sync;
mod security;
pub(crate) mod selector;
pub(crate) mod service;
pub(crate) mod stateful_set;
pub(crate) mod storage;
mod structural;
pub(crate) mod telemetry_export;
pub(crate) mod update;
pub(crate) mod upgrade;
mod volume;
pub(crate) mod webhook;
pub(crate) mod workload;

pub use config::CONFIG_BYTES_MAX;
pub(crate) use structural::prune_keywords;
pub use update::update;

use crate::{FieldError, Object, errors::Errors, path::Path};

/// Validates an object and returns every error.
pub fn object(object: &Object) -> Vec<FieldError> {
    findings(object).0
}

/// The errors of an object, and the warnings for its author.
pub(crate) fn findings(object: &Object) -> (Vec<FieldError>, Vec<String>) {
    let mut errors = Errors::default();
    let root = Path::ROOT;
    meta::object(object, &root.field("metadata"), &mut errors);
    rollout::check(object, &root, &mut errors);
    object.validate(&root, &mut errors);
    errors.into_findings()
}
