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
    /// Always refused: the other program would enforce a restriction that skep does not.
    Security,
}

/// Fields that Kubernetes servers write into objects.
const SERVER_WRITTEN: &[(&str, &[&str])] = &[("ObjectMeta", &["selfLink", "clusterName", "initializers"])];

/// About things that skep does without: helper pods and routes that cert-manager makes, and the parts of a claim that are the same in every
/// template.
const POINTLESS: &[(&str, &[&str])] = &[
    (
        "AcmeHttp01Ingress",
        &["serviceType", "podTemplate", "ingressTemplate"],
    ),
    ("AcmeHttp01Gateway", &["serviceType", "podTemplate", "labels"]),
    ("AcmeGatewayReference", &["group", "kind", "sectionName", "port"]),
    ("AcmeExternalAccountBinding", &["keyAlgorithm"]),
    ("PersistentVolumeClaimTemplate", &["apiVersion", "kind", "status"]),
];

const SECURITY: &[(&str, &[&str])] = &[("CertificateSpec", &["nameConstraints"])];

const DISABLED: &[(&str, &[&str])] = &[
    ("Device", &["nodeAllocatableResourceMappings"]),
    ("DeviceAttribute", &["bools", "ints", "strings", "versions"]),
    ("LeaseSpec", &["preferredHolder", "strategy"]),
    ("NodeSpec", &["configSource"]),
    ("NodeStatus", &["config", "phase"]),
    ("PodSpec", &["schedulingGroup"]),
    ("PodStatus", &["nodeAllocatableResourceClaimStatuses", "resize"]),
    ("VolumeDataSource", &["namespace"]),
    ("VolumeMountStatus", &["volumeStatus"]),
    ("VolumeProjection", &["clusterTrustBundle", "podCertificate"]),
];

/// Fields of earlier and later versions of Kubernetes, of cert-manager, and of snapshots.
const NOT_IMPLEMENTED: &[(&str, &[&str])] = &[
    ("PodSpec", &["workloadRef"]),
    ("ServiceSpec", &["topologyKeys"]),
    (
        "CertificateSpec",
        &[
            "literalSubject",
            "otherNames",
            "keystores",
            "additionalOutputFormats",
            "encodeUsagesInRequest",
            "signatureAlgorithm",
        ],
    ),
    ("IssuerSpec", &["vault", "venafi"]),
    (
        "AcmeIssuer",
        &[
            "preferredChain",
            "disableAccountKeyGeneration",
            "enableDurationFeature",
        ],
    ),
    (
        "AcmeDns01",
        &[
            "acmeDNS",
            "akamai",
            "azureDNS",
            "cloudDNS",
            "digitalocean",
            "route53",
            "webhook",
        ],
    ),
    (
        "CaIssuer",
        &["crlDistributionPoints", "ocspServers", "issuingCertificateURLs"],
    ),
    ("SelfSignedIssuer", &["crlDistributionPoints"]),
    ("DeploymentSpec", &["rollbackTo"]),
    ("DaemonSetSpec", &["templateGeneration"]),
];

/// Classifies the field `name` of the type `owner`; `None` if Kubernetes does not have it either.
pub(super) fn classify(owner: &str, name: &str, value: &Value) -> Option<Foreign> {
    if lists(SERVER_WRITTEN, owner, name) || lists(POINTLESS, owner, name) {
        return Some(Foreign::Harmless);
    }
    let class = if lists(SECURITY, owner, name) {
        Foreign::Security
    } else if lists(DISABLED, owner, name) {
        Foreign::Disabled
    } else if lists(NOT_IMPLEMENTED, owner, name) {
        Foreign::NotImplemented
    } else {
        return None;
    };
    let harmless = is_empty(value) || changes_nothing(owner, name, value);
    Some(if harmless { Foreign::Harmless } else { class })
}

/// The alternative to the unimplemented fields of the type `owner`, as the end of a message.
pub(super) fn alternative(owner: &str) -> &'static str {
    match owner {
        "AcmeDns01" => {
            "; use rfc2136, cloudflare, or a hook: a program on the servers that writes the record at any DNS provider"
        }
        _ => "",
    }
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

/// Values that describe what skep does anyway.
fn changes_nothing(owner: &str, name: &str, value: &Value) -> bool {
    match (owner, name) {
        ("CertificateSpec", "encodeUsagesInRequest") => value == true,
        ("AcmeIssuer", "disableAccountKeyGeneration" | "enableDurationFeature") => value == false,
        _ => false,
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
        let class = |name, value| classify("CertificateSpec", name, &value);
        assert_eq!(
            class("encodeUsagesInRequest", json!(true)),
            Some(Foreign::Harmless)
        );
        assert_eq!(
            class("encodeUsagesInRequest", json!(false)),
            Some(Foreign::NotImplemented)
        );
        assert_eq!(class("nameConstraints", json!({})), Some(Foreign::Harmless));
        assert_eq!(
            class("nameConstraints", json!({ "critical": true })),
            Some(Foreign::Security)
        );
        assert_eq!(class("afinity", json!({})), None);
    }
}
