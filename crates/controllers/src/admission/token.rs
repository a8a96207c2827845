//! The volume with the token of a pod's service account, and its mounts.

use std::{path::Path, sync::LazyLock};

use serde_json::json;
use skep_api::{PodSpec, Volume, VolumeMount};

/// Kubernetes ends the name with random letters. A fixed one lets pods share their volumes in memory.
pub(super) const VOLUME_NAME: &str = "kube-api-access-token";

/// Where Kubernetes' client libraries look.
const MOUNT_PATH: &str = "/var/run/secrets/kubernetes.io/serviceaccount";

static VOLUME: LazyLock<Volume> = LazyLock::new(|| {
    let namespace = json!({ "apiVersion": "v1", "fieldPath": "metadata.namespace" });
    let sources = json!([
        { "serviceAccountToken": { "expirationSeconds": 3607, "path": "token" } },
        { "configMap": { "name": "kube-root-ca.crt", "items": [{ "key": "ca.crt", "path": "ca.crt" }] } },
        { "downwardAPI": { "items": [{ "path": "namespace", "fieldRef": namespace }] } },
    ]);
    let volume = json!({ "name": VOLUME_NAME, "projected": { "sources": sources } });
    serde_json::from_value(volume).expect("the document is a volume")
});

/// Mounts the token into each container that has no mount of its own in the way.
pub(super) fn mount(spec: &mut PodSpec) {
    if !spec.mounts_api_token() {
        return;
    }
    let mut is_needed = false;
    for container in spec.init_containers.iter_mut().chain(&mut spec.containers) {
        let mounts = &mut container.volume_mounts;
        if !mounts.iter().any(|mount| is_in_the_way(&spec.volumes, mount)) {
            is_needed = true;
            mounts.reserve_exact(1);
            mounts.push(VolumeMount {
                name: VOLUME_NAME.to_owned(),
                mount_path: MOUNT_PATH.to_owned(),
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

/// The engine cannot create a mount point within a read-only mount, such as a secret at `/run/secrets`.
fn is_in_the_way(volumes: &[Volume], mount: &VolumeMount) -> bool {
    let is_generated = |volume: &Volume| {
        volume.config_map.is_some()
            || volume.secret.is_some()
            || volume.projected.is_some()
            || volume.downward_api.is_some()
    };
    let is_read_only = mount.read_only
        || volumes
            .iter()
            .any(|volume| volume.name == mount.name && is_generated(volume));
    let theirs = Path::new(&mount.mount_path);
    // In most images, `/var/run` is a link to `/run`.
    [MOUNT_PATH, MOUNT_PATH.trim_start_matches("/var")]
        .into_iter()
        .any(|ours| theirs.starts_with(ours) || is_read_only && Path::new(ours).starts_with(theirs))
}
