//! Alert policies and the pod security configuration as table rows.

use skep_api::{AlertPolicy, PodSecurityConfiguration, Time};

use super::{AGE, Column, NAME, shown};
use crate::age::age;

pub(super) const ALERT_POLICY_COLUMNS: &[Column] = &[
    NAME,
    shown("NAMESPACES", "string", "The watched namespaces."),
    shown("RULES", "string", "The rules that apply."),
    shown("EXCEPTIONS", "integer", "How many it has."),
    AGE,
];

pub(super) const POD_SECURITY_COLUMNS: &[Column] = &[
    NAME,
    shown("ENFORCE", "string", "The default level that is enforced."),
    shown("WARN", "string", "The default level for warnings."),
    shown("AUDIT", "string", "The default level for the audit log."),
    AGE,
];

pub(super) fn alert_policy(AlertPolicy { metadata, spec }: &AlertPolicy, now: Time) -> Vec<String> {
    vec![
        metadata.name.clone(),
        or_all(&spec.namespaces),
        or_all(&spec.rules),
        spec.exceptions.len().to_string(),
        age(now, metadata.creation_timestamp),
    ]
}

pub(super) fn pod_security(configuration: &PodSecurityConfiguration, now: Time) -> Vec<String> {
    let PodSecurityConfiguration { metadata, spec } = configuration;
    vec![
        metadata.name.clone(),
        spec.enforce.to_string(),
        spec.warn.to_string(),
        spec.audit.to_string(),
        age(now, metadata.creation_timestamp),
    ]
}

fn or_all(items: &[impl ToString]) -> String {
    if items.is_empty() {
        return "all".to_owned();
    }
    Vec::from_iter(items.iter().map(ToString::to_string)).join(",")
}
