//! Shows a pod's volumes below the kubelet's `pods/{uid}`, where programs such as Velero look for them.
//!
//! Each is a second mount, which would keep a loop or DRBD device in use. So a link in the pod's own `kubelet` records it before it
//! is made, and whoever unmounts the volume removes it first, under a lock on the pod's directory.

use std::{
    fs::{self, File},
    os::unix::fs::{DirBuilderExt, MetadataExt, symlink},
    path::{Path, PathBuf},
};

use nix::mount::{MsFlags, mount};

use super::{VolumeError, Volumes, pod_paths, tmpfs};

const LINKS: &str = "kubelet";

/// Among the links, the one to the pod's directory. No volume has this name.
const OF_POD: &str = ".pod";

/// A volume as the kubelet would show it.
#[derive(Clone, Debug)]
pub struct Shown {
    /// Its name in the pod.
    pub name: String,
    /// Below `pods/{uid}/volumes`, such as `kubernetes.io~empty-dir/cache`.
    pub path: PathBuf,
    /// True if the pod's own directory for it is only a mount point.
    pub is_mounted: bool,
}

impl Volumes {
    /// Shows the pod, and those of the volumes that are set up, below the kubelet's directory `root`. Idempotent.
    pub fn show(&self, root: &Path, pod_uid: &str, volumes: &[Shown]) -> Result<(), VolumeError> {
        let own = self.pod_paths.pod(pod_uid)?;
        let Some(_lock) = lock(&own).filter(|_| own.exists()) else {
            return Ok(());
        };
        let shown = root.join("pods").join(pod_uid);
        record(&own, OF_POD, &shown)?;
        for volume in volumes {
            let source = own.join("volumes").join(pod_paths::name(&volume.name)?);
            let target = shown.join("volumes").join(&volume.path);
            let is_set_up = if volume.is_mounted {
                tmpfs::is_mount_point(&source)?
            } else {
                source.exists()
            };
            // An emptyDir in memory is a plain directory for a moment.
            if is_set_up
                && !(tmpfs::is_mount_point(&target)? && (volume.is_mounted || is_same(&source, &target)))
            {
                record(&own, &volume.name, &target)?;
                tmpfs::unmount(&target)?;
                bind(&source, &target)?;
            }
        }
        Ok(())
    }

    /// Unmounts the device `MAJOR:MINOR` wherever [`Self::show`] has mounted it.
    pub fn hide_device(&self, device: &str) -> Result<(), VolumeError> {
        for uid in self.known()? {
            let shown = fs::read_link(self.pod_paths.pod(&uid)?.join(LINKS).join(OF_POD));
            if let Some(shown) = shown.ok().filter(|shown| shown.exists()) {
                tmpfs::unmount_device(&shown, device)?;
            }
        }
        Ok(())
    }
}

/// Removes the volume of this name from the kubelet's directory, or else all and the pod. Until the result is dropped, nothing of
/// the pod is shown again.
pub(super) fn hide(own: &Path, volume: Option<&str>) -> Result<Option<File>, VolumeError> {
    let lock = lock(own);
    let links = fs::read_dir(own.join(LINKS)).into_iter().flatten().flatten();
    for link in
        links.filter(|link| link.file_name() != OF_POD && volume.is_none_or(|name| link.file_name() == name))
    {
        if let Ok(target) = fs::read_link(link.path()) {
            tmpfs::unmount(&target)?;
            // Only empty directories, up to `volumes`.
            let depth = if target.ends_with("mount") { 4 } else { 3 };
            target
                .ancestors()
                .take(depth)
                .for_each(|directory| drop(fs::remove_dir(directory)));
        }
    }
    if let Ok(shown) = fs::read_link(own.join(LINKS).join(OF_POD))
        && volume.is_none()
    {
        drop(fs::remove_dir(shown));
    }
    Ok(lock)
}

/// `None` if the pod has no directory.
fn lock(own: &Path) -> Option<File> {
    let directory = File::open(own).ok()?;
    directory.lock().ok().map(|()| directory)
}

/// Records the directory, and creates it.
fn record(own: &Path, name: &str, directory: &Path) -> Result<(), VolumeError> {
    let link = own.join(LINKS).join(name);
    super::make_dir(&own.join(LINKS))?;
    if !fs::read_link(&link).is_ok_and(|known| known == directory) {
        drop(fs::remove_file(&link));
        symlink(directory, &link).map_err(|error| VolumeError::io("create", &link, &error))?;
    }
    let created = fs::DirBuilder::new()
        .recursive(true)
        .mode(0o750)
        .create(directory);
    created.map_err(|error| VolumeError::io("create", directory, &error))
}

fn is_same(one: &Path, other: &Path) -> bool {
    let id = |path| fs::metadata(path).map(|found| (found.dev(), found.ino())).ok();
    id(one) == id(other)
}

/// In a peer group of its own: mounts within the volume stay where they are, and the engine takes it for `HostToContainer`.
fn bind(source: &Path, target: &Path) -> Result<(), VolumeError> {
    let at = |source: Option<&Path>, flags| {
        mount(source, target, None::<&str>, flags, None::<&str>)
            .map_err(|error| VolumeError::errno("bind to", target, error))
    };
    at(Some(source), MsFlags::MS_BIND)?;
    at(None, MsFlags::MS_PRIVATE)?;
    at(None, MsFlags::MS_SHARED)
}
