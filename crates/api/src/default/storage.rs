//! Defaults of storage classes and claims.

use super::resources::parts_of_bytes;
use crate::{
    ObjectMeta, PersistentVolumeClaimSpec, ReclaimPolicy, StorageClass, VolumeBindingMode, path::Path,
};

/// How manifests named the class before there was a field for it; Kubernetes still reads it.
const CLASS_ANNOTATION: &str = "volume.beta.kubernetes.io/storage-class";

pub(crate) fn class(class: &mut StorageClass, warnings: &mut Vec<String>) {
    let driver = class.driver();
    let mode = if driver.is_some_and(|driver| driver.is_node_local(&class.parameters)) {
        VolumeBindingMode::WaitForFirstConsumer
    } else {
        VolumeBindingMode::Immediate
    };
    class.volume_binding_mode.get_or_insert(mode);
    class.reclaim_policy.get_or_insert(ReclaimPolicy::Delete);
    // Any other name may be a CSI driver's; a claim that waits for it reports that.
    if driver.is_none() && class.provisioner.starts_with("skep.io/") {
        warnings.push(format!(
            "provisioner: skep has no `{}`, so claims of this class wait for volumes that are created by it or by hand; \
             it has skep.io/local, skep.io/replicated, skep.io/nfs and skep.io/docker",
            class.provisioner
        ));
    }
}

/// Fills in a claim or a template, which is found at `path`.
pub(crate) fn claim(
    meta: &ObjectMeta,
    spec: &mut PersistentVolumeClaimSpec,
    path: &Path<'_>,
    warnings: &mut Vec<String>,
) {
    if spec.storage_class_name.is_none() {
        spec.storage_class_name = meta.annotations.get(CLASS_ANNOTATION).cloned();
    }
    spec.data_source
        .take_if(|source| source.kind.is_empty() && source.name.is_empty());
    if spec.data_source.is_none() {
        spec.data_source.clone_from(&spec.data_source_ref);
    }
    parts_of_bytes(
        &spec.resources.requests,
        &path.field("spec").field("resources").field("requests"),
        warnings,
    );
}
