//! Checks whether a pod's volume is attached.

use std::{path::PathBuf, sync::Arc};

use skep_agent_node::volumes::tmpfs::has_mounts;
use skep_agent_runtime::blocking::blocking;
use skep_api::{Pod, Volume};

use super::{Result, Storage, users::Use};

/// The record and the path of a volume that is in place.
pub(super) async fn attached(
    storage: &Arc<Storage>,
    pod: &Arc<Pod>,
    source: &Volume,
) -> Result<Option<(Use, PathBuf)>> {
    let storage = Arc::clone(storage);
    let pod = Arc::clone(pod);
    let source = source.clone();
    blocking(move || {
        let path = storage.volumes.mount_point(&pod, &source)?;
        let is_mounted = has_mounts(&path)?;
        let found = Use::read(&storage.data_dir, &pod.metadata.uid, &source.name)?;
        Ok(found
            .filter(|found| found.is_docker || is_mounted)
            .map(|found| (found, path)))
    })
    .await
}
