//! The folder with the token of a pod's service account, which is mounted into each of its containers.
//!
//! The folder is not part of the pod's spec, so older agents can run the same pod. It is on disk, which saves a mount per
//! pod and survives a reboot; the node's key, on the same disk, could obtain these tokens anyway.

use std::{
    fs,
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
};

use skep_api::{Container, Pod, ServiceAccountTokenProjection, Volume, VolumeMount};

use super::{
    VolumeError, atomic, make_dir,
    payload::{self, File},
};
use crate::{runtime::Mount, spec::Sources};

/// Where Kubernetes' client libraries look.
const MOUNT_PATH: &str = "/var/run/secrets/kubernetes.io/serviceaccount";

/// Writes `token`, `ca.crt` and `namespace`. Without a new token, existing files stay.
pub(super) fn fill(folder: &Path, pod: &Pod, sources: &dyn Sources) -> Result<bool, VolumeError> {
    let mut texts = vec![("namespace", pod.metadata.namespace.clone())];
    match sources.token(&ServiceAccountTokenProjection::default()) {
        Some(issued) => texts.extend([("token", issued.token), ("ca.crt", issued.ca_bundle_pem)]),
        None if folder.join("token").exists() => return Ok(false),
        None => {}
    }
    let files = texts.into_iter().map(|(name, text)| {
        (
            name.to_owned(),
            File {
                bytes: text.into_bytes(),
                mode: 0o644,
            },
        )
    });
    make_dir(folder)?;
    // Whatever the agent's umask, every user of a container may read them.
    fs::set_permissions(folder, fs::Permissions::from_mode(0o755))
        .map_err(|error| VolumeError::io("create", folder, &error))?;
    atomic::write(folder, &files.collect(), None)
}

/// The folder's mount, unless one of the container's own is in the way.
pub(super) fn mount(folder: PathBuf, pod: &Pod, container: &Container) -> Option<Mount> {
    let is_free = !container.volume_mounts.iter().any(|mount| conflicts(pod, mount));
    (pod.spec.mounts_api_token() && is_free).then(|| Mount {
        source: folder,
        target: MOUNT_PATH.to_owned(),
        read_only: true,
        propagation: "rprivate",
    })
}

/// The engine cannot create a mount point within a read-only mount, such as a secret at `/run/secrets`.
fn conflicts(pod: &Pod, mount: &VolumeMount) -> bool {
    let is_generated = |volume: &Volume| volume.name == mount.name && payload::is_payload(volume);
    let is_read_only = mount.read_only || pod.spec.volumes.iter().any(is_generated);
    let theirs = Path::new(&mount.mount_path);
    // In most images, `/var/run` is a link to `/run`.
    [MOUNT_PATH, MOUNT_PATH.trim_start_matches("/var")]
        .into_iter()
        .any(|ours| theirs.starts_with(ours) || is_read_only && Path::new(ours).starts_with(theirs))
}
