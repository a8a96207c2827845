//! The volume with the token of a pod's service account, and its mounts.

use std::sync::LazyLock;

use serde_json::json;
use skep_api::{FromValue, Pod, PodSpec, ServiceAccount, Volume, VolumeMount};

use crate::{review::Review, well_known::ADDITIONS_SINCE};

/// Kubernetes ends the name with random letters. A fixed one lets pods share their volumes in memory.
pub(crate) const VOLUME_NAME: &str = "kube-api-access-token";

static VOLUME: LazyLock<Volume> = LazyLock::new(|| {
    let namespace = json!({ "apiVersion": "v1", "fieldPath": "metadata.namespace" });
    let sources = json!([
        { "serviceAccountToken": { "expirationSeconds": ServiceAccount::TOKEN_SECONDS, "path": "token" } },
        { "configMap": { "name": "kube-root-ca.crt", "items": [{ "key": "ca.crt", "path": "ca.crt" }] } },
        { "downwardAPI": { "items": [{ "path": "namespace", "fieldRef": namespace }] } },
    ]);
    let volume = json!({ "name": VOLUME_NAME, "projected": { "sources": sources } });
    Volume::from_value(volume).expect("the document is a volume")
});

/// Mounts the token into each container that has no mount of its own in the way.
fn mount(spec: &mut PodSpec) {
    if !spec.mounts_api_token() {
        return;
    }
    let mut is_needed = false;
    for container in spec.init_containers.iter_mut().chain(&mut spec.containers) {
        let mounts = &mut container.volume_mounts;
        if !mounts.iter().any(|mount| mount.blocks_api_token(&spec.volumes)) {
            is_needed = true;
            mounts.reserve_exact(1);
            mounts.push(VolumeMount {
                name: VOLUME_NAME.to_owned(),
                mount_path: ServiceAccount::MOUNT_PATH.to_owned(),
                read_only: true,
                ..VolumeMount::default()
            });
        }
    }
    if is_needed && spec.volumes.iter().all(|volume| volume.name != VOLUME_NAME) {
        spec.volumes.reserve_exact(1);
        spec.volumes.push(VOLUME.clone());
    }
}

pub(crate) fn admit(review: &mut Review<'_>, pod: &mut Pod) {
    if review.state.format() >= ADDITIONS_SINCE {
        mount(&mut pod.spec);
    }
}
