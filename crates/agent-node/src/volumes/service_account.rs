//! The directory with the token of a pod's service account: the projected volume that admission adds to a pod, or the agent's
//! own directory for a pod that was stored without it.
//!
//! Either is on disk, which saves a mount per pod and survives a reboot; the node's key, on the same disk, could obtain these
//! tokens anyway. The CAs come with the token, so no pod waits for the config map that has them.

use std::{
    fs,
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
};

use skep_agent_runtime::Mount;
use skep_api::{Container, Pod, ServiceAccount, ServiceAccountTokenProjection, Volume};

use super::{
    VolumeError, atomic, make_dir,
    ownership::Owner,
    payload::{File, token_file},
};
use crate::spec::{Facts, Sources};

/// The token in the directory.
pub fn projection() -> ServiceAccountTokenProjection {
    ServiceAccountTokenProjection {
        expiration_seconds: ServiceAccount::TOKEN_SECONDS,
        path: "token".to_owned(),
        ..ServiceAccountTokenProjection::default()
    }
}

/// True for the volume that admission adds, unless a webhook has changed its files.
pub(super) fn is_standard(volume: &Volume) -> bool {
    let projected = volume
        .projected
        .as_ref()
        .filter(|projected| projected.default_mode == 0o644);
    let Some([token, cas, namespace]) = projected.map(|projected| &projected.sources[..]) else {
        return false;
    };
    let has_cas = cas.config_map.as_ref().is_some_and(|map| {
        map.name == "kube-root-ca.crt" && matches!(&map.items[..], [item] if item.path == "ca.crt")
    });
    let fields = namespace.downward_api.as_ref().map(|fields| &fields.items[..]);
    volume.name.starts_with("kube-api-access-")
        && token
            .service_account_token
            .as_ref()
            .is_some_and(|token| *token == projection())
        && has_cas
        && matches!(fields, Some([item]) if item.path == "namespace")
}

/// True if a container of the pod gets the agent's own directory.
pub fn is_added(pod: &Pod) -> bool {
    pod.spec.mounts_api_token() && pod.spec.all_containers().any(|container| is_free(pod, container))
}

/// Writes `token`, `ca.crt` and `namespace`. Without a new token, existing files stay.
pub(super) fn fill(
    directory: &Path,
    pod: &Pod,
    sources: &dyn Sources,
    facts: &Facts,
) -> Result<bool, VolumeError> {
    let mut texts = vec![("namespace", pod.metadata.namespace.clone())];
    match sources.token(&projection()) {
        Some(issued) => texts.extend([("token", issued.token), ("ca.crt", issued.ca_bundle_pem)]),
        None if directory.join("token").exists() => return Ok(false),
        None => {}
    }
    let files = texts.into_iter().map(|(name, text)| {
        let file = match name {
            "token" => token_file(pod, facts, text.into_bytes(), 0o644),
            _ => File::new(text.into_bytes(), 0o644),
        };
        (name.to_owned(), file)
    });
    make_dir(directory)?;
    // Whatever the agent's umask, every user of a container may enter it.
    fs::set_permissions(directory, fs::Permissions::from_mode(0o755))
        .map_err(|error| VolumeError::io("create", directory, &error))?;
    atomic::write(directory, &files.collect(), Owner::of(pod, facts))
}

/// The directory's mount, unless one of the container's own is in the way.
pub(super) fn mount(directory: PathBuf, pod: &Pod, container: &Container) -> Option<Mount> {
    (is_added(pod) && is_free(pod, container)).then(|| Mount {
        source: directory,
        target: ServiceAccount::MOUNT_PATH.to_owned(),
        read_only: true,
        propagation: "rprivate",
    })
}

fn is_free(pod: &Pod, container: &Container) -> bool {
    !container
        .volume_mounts
        .iter()
        .any(|mount| mount.blocks_api_token(&pod.spec.volumes))
}
