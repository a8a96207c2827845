//! Fields of other programs' kinds that skep does not store, and the values of them that make no difference.

use serde_json::Value;

/// How a field that skep does not implement is treated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Foreign {
    /// Dropped silently: the value describes what skep does anyway, or was written by a Kubernetes server.
    Harmless,
    /// Dropped with a warning: Kubernetes drops it too, unless a feature gate is opened.
    Disabled,
    /// Refused or dropped with a warning, depending on the validation.
    NotImplemented,
}

/// Fields that Kubernetes servers write into objects.
const SERVER_WRITTEN: &[(&str, &[&str])] = &[("ObjectMeta", &["selfLink", "clusterName", "initializers"])];

/// The parts of a claim that are the same in every template.
const POINTLESS: &[(&str, &[&str])] = &[("PersistentVolumeClaimTemplate", &["apiVersion", "kind", "status"])];

const DISABLED: &[(&str, &[&str])] = &[
    ("Device", &["nodeAllocatableResourceMappings"]),
    ("DeviceAttribute", &["bools", "ints", "strings", "versions"]),
    ("LeaseSpec", &["preferredHolder", "strategy"]),
    ("NodeSpec", &["configSource"]),
    ("NodeStatus", &["config"]),
    ("PodSpec", &["schedulingGroup"]),
    ("PodStatus", &["nodeAllocatableResourceClaimStatuses", "resize"]),
    ("VolumeDataSource", &["namespace"]),
    ("VolumeMountStatus", &["volumeStatus"]),
    ("VolumeProjection", &["clusterTrustBundle", "podCertificate"]),
];

/// Fields of earlier and later versions of Kubernetes.
const NOT_IMPLEMENTED: &[(&str, &[&str])] = &[
    ("PodSpec", &["workloadRef"]),
    ("ServiceSpec", &["topologyKeys"]),
    ("DeploymentSpec", &["rollbackTo"]),
    ("DaemonSetSpec", &["templateGeneration"]),
];

/// Classifies the field `name` of the type `owner`; `None` if Kubernetes does not have it either.
pub(super) fn classify(owner: &str, name: &str, value: &Value) -> Option<Foreign> {
    if lists(SERVER_WRITTEN, owner, name) || lists(POINTLESS, owner, name) {
        return Some(Foreign::Harmless);
    }
    let class = if lists(DISABLED, owner, name) {
        Foreign::Disabled
    } else if lists(NOT_IMPLEMENTED, owner, name) {
        Foreign::NotImplemented
    } else {
        return None;
    };
    Some(if is_empty(value) { Foreign::Harmless } else { class })
}

fn lists(table: &[(&str, &[&str])], owner: &str, name: &str) -> bool {
    table
        .iter()
        .any(|(of, names)| *of == owner && names.contains(&name))
}

fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::String(text) => text.is_empty(),
        Value::Array(items) => items.is_empty(),
        Value::Object(fields) => fields.is_empty(),
        Value::Bool(_) | Value::Number(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::{Kind, schema};

    #[test]
    fn no_field_listed_is_one_that_skep_has() {
        fn check(fields: &schema::Struct) {
            for name in fields.fields.keys() {
                assert_eq!(
                    classify(&fields.name, name, &json!(1)),
                    None,
                    "{}.{name}",
                    fields.name
                );
            }
            fields
                .fields
                .values()
                .filter_map(|field| field.shape.inner_struct())
                .for_each(|inner| check(inner));
        }
        Kind::ALL.into_iter().for_each(|kind| check(schema::of(kind)));
    }

    #[test]
    fn only_values_that_change_nothing_are_harmless() {
        let class = |name, value| classify("ServiceSpec", name, &value);
        assert_eq!(class("topologyKeys", json!([])), Some(Foreign::Harmless));
        assert_eq!(class("topologyKeys", json!(["*"])), Some(Foreign::NotImplemented));
        assert_eq!(class("afinity", json!({})), None);
    }
}
