//! The metadata and the verbs that all built-in roles share.

use skep_api::{ClusterRole, ObjectMeta, PolicyRule};

/// Annotation: with `false`, rules that were removed from a default role are not restored.
pub(crate) const AUTOUPDATE: &str = "rbac.authorization.kubernetes.io/autoupdate";

pub(crate) const READ: &str = "get list watch";

pub(crate) fn role(name: &str, rules: Vec<PolicyRule>) -> ClusterRole {
    ClusterRole {
        metadata: metadata("", name),
        rules,
        ..ClusterRole::default()
    }
}

pub(crate) fn metadata(namespace: &str, name: &str) -> ObjectMeta {
    ObjectMeta {
        namespace: namespace.to_owned(),
        name: name.to_owned(),
        labels: [(
            "kubernetes.io/bootstrapping".to_owned(),
            "rbac-defaults".to_owned(),
        )]
        .into(),
        annotations: [(AUTOUPDATE.to_owned(), "true".to_owned())].into(),
        ..ObjectMeta::default()
    }
}
