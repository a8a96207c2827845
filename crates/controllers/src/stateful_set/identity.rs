//! New pods of a stateful set: their names, labels and host names follow from their numbers.

use skep_api::{ControllerRevision, Kind, ObjectMeta, OwnerReference, Pod, StatefulSet};

use crate::revisions::REVISION_HASH;

/// Pod label: the pod's own name, so that a Service can select it alone.
const POD_NAME: &str = "statefulset.kubernetes.io/pod-name";

/// Pod label: the pod's number.
const POD_INDEX: &str = "apps.kubernetes.io/pod-index";

/// The longest value of a label.
const LABEL_CHARS_MAX: usize = 63;

/// # Errors
/// Why the set's name leaves no room for the rest of the pod's labels, for people.
pub(super) fn check(set: &StatefulSet, pod: &Pod) -> Result<(), String> {
    for label in [REVISION_HASH, POD_NAME] {
        let length = pod.metadata.labels.get(label).map_or(0, String::len);
        if length > LABEL_CHARS_MAX {
            let length_max = (set.metadata.name.len() + LABEL_CHARS_MAX).saturating_sub(length);
            return Err(format!(
                "pod is invalid: metadata.labels[{label}]: must be no more than {LABEL_CHARS_MAX} characters: give the set a name of at most {length_max}"
            ));
        }
    }
    Ok(())
}

/// The pod with this number and the template of this revision.
pub(super) fn pod(set: &StatefulSet, revision: &ControllerRevision, ordinal: i32) -> Pod {
    let template = &revision.data.spec.template;
    let name = format!("{}-{ordinal}", set.metadata.name);
    let mut labels = template.metadata.labels.clone();
    labels.extend([
        (POD_NAME.to_owned(), name.clone()),
        (POD_INDEX.to_owned(), ordinal.to_string()),
        (REVISION_HASH.to_owned(), revision.metadata.name.clone()),
    ]);
    let mut spec = template.spec.clone();
    set.spec.add_claims(&name, &mut spec);
    // As in Kubernetes, the set's own claims come first.
    let claims = set.spec.volume_claim_templates.len().min(spec.volumes.len());
    spec.volumes.rotate_right(claims);
    spec.hostname.clone_from(&name);
    spec.subdomain.clone_from(&set.spec.service_name);
    let metadata = ObjectMeta {
        name,
        generate_name: format!("{}-", set.metadata.name),
        namespace: set.metadata.namespace.clone(),
        labels,
        annotations: template.metadata.annotations.clone(),
        finalizers: template.metadata.finalizers.clone(),
        owner_references: vec![OwnerReference::controller_of(Kind::StatefulSet, &set.metadata)],
        ..ObjectMeta::default()
    };
    Pod {
        metadata,
        spec,
        ..Pod::default()
    }
}
