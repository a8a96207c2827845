//! Validates namespaces.

use crate::{Namespace, Reason, errors::Errors, names, path::Path};

/// Labels of Kubernetes' Pod Security Standards.
const SECURITY_LABELS: [&str; 3] = [
    "pod-security.kubernetes.io/enforce",
    "pod-security.kubernetes.io/warn",
    "pod-security.kubernetes.io/audit",
];

const SECURITY_LEVELS: [&str; 3] = ["privileged", "baseline", "restricted"];

pub(crate) fn check(namespace: &Namespace, path: &Path<'_>, errors: &mut Errors) {
    let labels = Path::ROOT.field("metadata");
    let labels = labels.field("labels");
    for name in SECURITY_LABELS {
        let level = namespace.metadata.labels.get(name);
        if let Some(level) = level.filter(|level| !SECURITY_LEVELS.contains(&level.as_str())) {
            let message = format!("`{level}` is not a level: write {}", SECURITY_LEVELS.join(", "));
            errors.push(&labels.key(name), Reason::NotSupported, message);
        }
    }
    let path = path.field("spec");
    let path = path.field("finalizers");
    for (index, finalizer) in namespace.spec.finalizers.iter().enumerate() {
        errors.about(&path.index(index), finalizer, names::finalizer(finalizer));
    }
}
