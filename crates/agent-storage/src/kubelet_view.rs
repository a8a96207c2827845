//! Decides which volumes appear below the kubelet's `pods`: the claims and emptyDirs of all pods, once a pod of the node mounts
//! that directory. Other nodes are spared the mounts.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use skep_agent_node::{spec::absolute, volumes::Shown};
use skep_agent_runtime::blocking::blocking;
use skep_api::{MountPropagation, Pod, Volume, VolumeMode};

use super::{Result, Storage};

/// Shows the pod, whose volumes are set up. If it looks at the others, shows those too.
pub async fn show_to_kubelet_readers(storage: &Arc<Storage>, pod: &Arc<Pod>) -> Result<()> {
    let Some(root) = storage.config.kubelet_dir.clone() else {
        return Ok(());
    };
    let mut others = storage.roster.all();
    if !reads_pods(&root, pod) {
        if !others.iter().any(|other| reads_pods(&root, other)) {
            return Ok(());
        }
        others.clear();
    }
    let (storage, pod) = (Arc::clone(storage), Arc::clone(pod));
    blocking(move || {
        storage.volumes.make_pod(&pod.metadata.uid)?;
        for pod in others.iter().chain([&pod]) {
            let volumes = Vec::from_iter(pod.spec.volumes.iter().filter_map(|volume| shown(&storage, pod, volume)));
            // No pod waits for the sake of a program that reads its files.
            if let Err(error) = storage.volumes.show(&root, &pod.metadata.uid, &volumes) {
                tracing::warn!(pod = %pod.metadata.key(), %error, "cannot show a pod's volumes in the kubelet's directory");
            }
        }
        Ok(())
    })
    .await
}

/// A CSI driver has the directory too, but only to mount its own volumes there.
fn reads_pods(root: &Path, pod: &Pod) -> bool {
    pod.spec.volumes.iter().any(|volume| {
        let path = volume
            .host_path
            .as_ref()
            .map(|one| PathBuf::from(absolute(&one.path)));
        let mut mounts = pod.spec.all_containers().flat_map(|one| &one.volume_mounts);
        path.is_some_and(|path| path == root || path.starts_with(root.join("pods")))
            && !mounts.any(|mount| {
                mount.name == volume.name && mount.mount_propagation == Some(MountPropagation::Bidirectional)
            })
    })
}

/// `None` also for the volume of a CSI driver, which that mounts there itself.
fn shown(storage: &Storage, pod: &Pod, volume: &Volume) -> Option<Shown> {
    let name = &volume.name;
    let path = match pod.claim_of(volume) {
        None if volume.empty_dir.is_some() => format!("kubernetes.io~empty-dir/{name}"),
        None => volume.nfs.as_ref().map(|_| format!("kubernetes.io~nfs/{name}"))?,
        Some(key) => {
            let bound = storage
                .objects
                .volume(&storage.objects.claim(&key)?.spec.volume_name)?;
            let name = &bound.metadata.name;
            match &bound.spec {
                spec if bound.external().is_some() || spec.volume_mode == VolumeMode::Block => return None,
                spec if spec.csi.is_some() => format!("kubernetes.io~csi/{name}/mount"),
                spec if spec.nfs.is_some() => format!("kubernetes.io~nfs/{name}"),
                _ => format!("kubernetes.io~local-volume/{name}"),
            }
        }
    };
    Some(Shown {
        name: name.clone(),
        path: path.into(),
        is_mounted: volume.empty_dir.is_none(),
    })
}
