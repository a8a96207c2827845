//! Resources without stored objects.

use skep_api::Kind;

use super::{
    Resource,
    Source::{self, Metrics, Review},
};

const NAMESPACED: bool = true;
const CLUSTER: bool = false;

/// API version, plural, kind, scope and source.
#[rustfmt::skip]
const RESOURCES: &[(&str, &str, &str, bool, Source)] = &[
    ("v1", "bindings", "Binding", NAMESPACED, Source::Binding),
    ("v1", "componentstatuses", "ComponentStatus", CLUSTER, Source::Components),
    ("authentication.k8s.io/v1", "selfsubjectreviews", "SelfSubjectReview", CLUSTER, Review),
    ("authentication.k8s.io/v1", "tokenreviews", "TokenReview", CLUSTER, Review),
    ("authorization.k8s.io/v1", "localsubjectaccessreviews", "LocalSubjectAccessReview", NAMESPACED, Review),
    ("authorization.k8s.io/v1", "selfsubjectaccessreviews", "SelfSubjectAccessReview", CLUSTER, Review),
    ("authorization.k8s.io/v1", "selfsubjectrulesreviews", "SelfSubjectRulesReview", CLUSTER, Review),
    ("authorization.k8s.io/v1", "subjectaccessreviews", "SubjectAccessReview", CLUSTER, Review),
    ("metrics.k8s.io/v1beta1", "nodes", "NodeMetrics", CLUSTER, Metrics(Kind::Node)),
    ("metrics.k8s.io/v1beta1", "pods", "PodMetrics", NAMESPACED, Metrics(Kind::Pod)),
];

pub(super) fn all() -> impl Iterator<Item = Resource> {
    RESOURCES
        .iter()
        .map(|&(api_version, plural, kind, namespaced, source)| {
            let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
            Resource {
                group,
                version: version.to_owned(),
                plural,
                kind,
                namespaced,
                source,
                alias: None,
            }
        })
}
