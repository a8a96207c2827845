//! The kubelet's directory, whose layout drivers rely on. All calls but [`prepare`] block.

use std::{
    fs, io,
    os::unix::fs::{DirBuilderExt, FileTypeExt},
    path::{Path, PathBuf},
    sync::Arc,
};

use nix::mount::{MsFlags, mount};
use serde_json::json;
use skep_agent_node::{
    spec::absolute,
    volumes::tmpfs::{is_mount_point, is_shared},
};
use skep_agent_runtime::blocking::blocking;
use skep_api::{Pod, csi};

use super::{Wanted, publication::Publication};
use crate::{Result, Storage, StorageError, error::At};

/// Registrars create their sockets here.
pub(super) const REGISTRY: &str = "plugins_registry";

const VOLUMES: &str = "plugins/kubernetes.io/csi";

/// Beside a mount point; some drivers read it.
const DESCRIPTION: &str = "vol_data.json";

/// True if the pod mounts the kubelet's directory or a part of it, as the node plugin of a driver does.
pub fn may_be_driver(storage: &Storage, pod: &Pod) -> bool {
    let mut paths = pod.spec.volumes.iter().flat_map(|volume| &volume.host_path);
    let root = storage.config.kubelet_dir.as_ref();
    root.is_some_and(|root| paths.any(|one| Path::new(&absolute(&one.path)).starts_with(root)))
}

/// If the pod may be a driver: creates the kubelet's directory on a shared mount, and starts to register drivers.
pub(crate) async fn prepare(storage: &Arc<Storage>, pod: &Pod) -> Result<()> {
    let root = storage.config.kubelet_dir.clone();
    let Some(root) = root.filter(|_| may_be_driver(storage, pod)) else {
        return Ok(());
    };
    let _alone = storage.lock(REGISTRY).await;
    blocking(move || {
        for part in [REGISTRY, "plugins", "pods"] {
            create(&root.join(part))?;
        }
        share(&root)
    })
    .await?;
    // An error means that it is active already.
    storage.csi.is_active.set(()).unwrap_or_default();
    Ok(())
}

/// A driver's mounts reach the node only through a shared mount, which machines without systemd lack.
fn share(root: &Path) -> Result<()> {
    if is_shared(root)? {
        return Ok(());
    }
    let at = |source, flags| {
        mount(source, root, None::<&str>, flags | MsFlags::MS_REC, None::<&str>)
            .at("share the mounts of", root)
    };
    // Of two mounts at one path, Docker checks the lower one.
    if !is_mount_point(root)? {
        at(Some(root), MsFlags::MS_BIND)?;
    }
    at(None, MsFlags::MS_SHARED)
}

/// The staging path and the target path.
pub(super) fn paths(root: &Path, wanted: &Wanted) -> (PathBuf, PathBuf) {
    let volumes = root.join(VOLUMES);
    let name = wanted.directory_name();
    let uid = &wanted.pod.metadata.uid;
    if wanted.is_block() {
        let devices = volumes.join("volumeDevices");
        return (
            devices.join("staging").join(name),
            devices.join("publish").join(name).join(uid),
        );
    }
    let staging = volumes
        .join(&wanted.source.driver)
        .join(csi::digest(&[&wanted.source.volume_handle]));
    let target = root
        .join("pods")
        .join(uid)
        .join("volumes/kubernetes.io~csi")
        .join(name);
    (staging.join("globalmount"), target.join("mount"))
}

/// Creates the staging path, and the parent of the target path: the target itself is the driver's to create.
pub(super) fn create_for(publication: &Publication, wanted: &Wanted, node: &str) -> Result<()> {
    let description = json!({
        "driverName": publication.driver,
        "volumeHandle": publication.handle,
        "specVolID": wanted.directory_name(),
        "nodeName": node,
        "attachmentID": wanted.source.attachment(node).name,
        "volumeLifecycleMode": format!("{:?}", wanted.lifecycle()),
    });
    publication.staging.as_deref().map_or(Ok(()), create)?;
    publication.target.parent().map_or(Ok(()), create)?;
    for path in publication
        .staging
        .iter()
        .chain([&publication.target])
        .filter(|_| !publication.is_block)
    {
        let file = path.with_file_name(DESCRIPTION);
        fs::write(&file, description.to_string()).at("write", &file)?;
    }
    Ok(())
}

/// A pod must not take an empty directory on the node's disk for its volume. With `may_be_plain`, a directory needs no mount.
pub(super) fn check_published(publication: &Publication, may_be_plain: bool) -> Result<()> {
    let target = &publication.target;
    let is_there = match fs::metadata(target) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => false,
        found if publication.is_block => found.at("look at", target)?.file_type().is_block_device(),
        found => {
            found.at("look at", target)?.is_dir()
                && (may_be_plain || target.is_symlink() || is_mount_point(target)?)
        }
    };
    is_there.then_some(()).ok_or_else(|| {
        StorageError::NotNow(format!(
            "the CSI driver {} reports success, but {} has no volume: its pod has to mount a directory above that with mountPropagation: Bidirectional; for a driver that mounts nothing, start the agent with --no-csi-mount-check",
            publication.driver,
            target.display()
        ))
    })
}

/// Removes a path that the driver has given up, and the empty directories above it. Nothing is removed that has content.
pub(super) fn remove(path: &Path, driver: &str) -> Result<()> {
    if let Ok(found) = fs::symlink_metadata(path) {
        if !found.is_symlink() && is_mount_point(path)? {
            return Err(StorageError::NotNow(format!(
                "the CSI driver {driver} reports success, but {} is still mounted",
                path.display()
            )));
        }
        let removed = if found.is_dir() {
            fs::remove_dir(path)
        } else {
            fs::remove_file(path)
        };
        if let Err(error) = removed {
            tracing::warn!(path = %path.display(), driver, %error, "a CSI driver has left files");
            return Ok(());
        }
    }
    drop(fs::remove_file(path.with_file_name(DESCRIPTION)));
    // Other volumes are about to be created in the directories that they share.
    let is_own = |directory: &&Path| {
        !["pods", "staging", "publish", driver]
            .iter()
            .any(|shared| directory.ends_with(shared))
    };
    for directory in path.ancestors().skip(1).take(4).take_while(is_own) {
        drop(fs::remove_dir(directory));
    }
    Ok(())
}

fn create(path: &Path) -> Result<()> {
    fs::DirBuilder::new()
        .recursive(true)
        .mode(0o750)
        .create(path)
        .at("create", path)
}
