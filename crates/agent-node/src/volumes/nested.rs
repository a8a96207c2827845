//! Mount points within generated volumes. These are mounted read-only, so the engine cannot create one for a mount below them.

use std::{
    fs, io,
    os::unix::fs::{MetadataExt, lchown},
    path::{Component, Path},
};

use skep_agent_runtime::Mount;

use super::{VolumeError, make_dir};

/// Creates a mount point for each mount whose nearest enclosing one has one of the `generated` sources.
pub(super) fn make_mount_points(mounts: &[Mount], generated: &[&Path]) -> Result<(), VolumeError> {
    for inner in mounts {
        let enclosing = mounts.iter().filter_map(|outer| {
            let below = Path::new(&inner.target).strip_prefix(&outer.target).ok()?;
            below.components().next().map(|_| (outer, below))
        });
        let Some((outer, below)) = enclosing.min_by_key(|(_, below)| below.components().count()) else {
            continue;
        };
        let is_plain = below.components().all(
            |part| matches!(part, Component::Normal(name) if !name.as_encoded_bytes().starts_with(b"..")),
        );
        let point = outer.source.join(below);
        if !is_plain || !generated.contains(&outer.source.as_path()) || point.exists() {
            continue;
        }
        if inner.source.is_file() {
            point.parent().map_or(Ok(()), make_dir)?;
            fs::write(&point, "").map_err(|error| VolumeError::io("create", &point, &error))?;
        } else {
            make_dir(&point)?;
        }
        take_group(&outer.source, &point)
            .map_err(|error| VolumeError::io("set the group of", &point, &error))?;
    }
    Ok(())
}

/// Gives the point and the directories above it the group of their volume.
fn take_group(volume: &Path, point: &Path) -> io::Result<()> {
    let group = fs::metadata(volume)?.gid();
    let mut paths = point.ancestors().take_while(|path| *path != volume);
    paths.try_for_each(|path| lchown(path, None, Some(group)))
}
