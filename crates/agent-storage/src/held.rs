//! Gives the mounted persistent volumes of a pod to a new container.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
    sync::Arc,
};

use skep_agent_node::spec::absolute;
use skep_agent_runtime::{BlockDevice, ContainerSpec, EngineMount, blocking::blocking};
use skep_api::{Container, Pod, VolumeMount};
use tokio::sync::OwnedRwLockReadGuard;

use super::{
    Result, Storage, StorageError,
    attach::{DEVICE, is_used},
    attachment::attached,
    backend::engine,
    error::At,
    loop_file,
    source::path_id,
    stall,
    users::Use,
};

/// The persistent volumes of a pod by name. None is copied while this lives.
#[derive(Debug, Default)]
pub struct Held {
    uses: BTreeMap<String, (Use, PathBuf)>,
    _locks: Vec<OwnedRwLockReadGuard<()>>,
}

/// To be kept while a container of the pod is created and started.
pub async fn hold(storage: &Arc<Storage>, pod: &Arc<Pod>) -> Result<Held> {
    let mut uses = BTreeMap::new();
    for source in pod.spec.volumes.iter().filter(|source| source.needs_driver()) {
        let found = attached(storage, pod, source).await?;
        if found.is_none() && !is_used(pod, source) {
            continue;
        }
        let unmounted = || StorageError::NotNow(format!("volume {} is no longer mounted", source.name));
        uses.insert(source.name.clone(), found.ok_or_else(unmounted)?);
    }
    let mut ids: BTreeSet<_> = uses.values().map(|(found, _)| found.volume_id.clone()).collect();
    ids.extend(pod.spec.data_paths().map(|mounted| path_id(&mounted.path)));
    let mut locks = Vec::new();
    for id in ids {
        let _wanted = stall::want(storage, &id);
        locks.push(storage.lock_shared(&id).await);
    }
    Ok(Held { uses, _locks: locks })
}

/// Adapts the mounts of a new container to its persistent volumes, and fills empty ones from its image if requested.
pub async fn complete(
    storage: &Storage,
    held: &Held,
    container: &Container,
    spec: &mut ContainerSpec,
) -> Result<()> {
    spec.block_devices
        .extend(container.volume_devices.iter().filter_map(|wanted| {
            let (found, path) = held.uses.get(&wanted.name)?;
            Some(BlockDevice {
                source: path.join(DEVICE),
                target: absolute(&wanted.device_path),
                read_only: found.read_only,
            })
        }));
    for wanted in &container.volume_mounts {
        let Some((found, path)) = held.uses.get(&wanted.name) else {
            continue;
        };
        let Some(index) = spec
            .mounts
            .iter()
            .position(|mount| mount.target == absolute(&wanted.mount_path))
        else {
            continue;
        };
        if let Some(limits) = found.io_limits {
            let mounted = path.clone();
            spec.io_limits
                .insert(blocking(move || loop_file::device_of(&mounted)).await?, limits);
        }
        let is_whole = spec.mounts[index].source == *path;
        spec.mounts[index].read_only |= found.read_only;
        if found.is_docker && !is_whole {
            return Err(StorageError::NotWithDocker("subPath"));
        } else if found.is_docker {
            let mount = spec.mounts.remove(index);
            spec.volumes.push(EngineMount {
                name: found.volume_id.clone(),
                target: mount.target,
                read_only: mount.read_only,
                copy_from_image: found.copy_from_image,
            });
        } else if found.copy_from_image && is_whole && !found.read_only {
            populate(storage, found, path, &spec.image, wanted).await?;
        }
    }
    Ok(())
}

/// Records that a pod has these Docker volumes without a claim. They get one later, and neither its next pod nor its deletion may
/// touch them until this pod is gone.
pub async fn record_use(storage: &Storage, pod: &Pod, volumes: Vec<String>) -> Result<()> {
    for volume_id in volumes {
        let record = Use {
            volume_id,
            pod_name: pod.metadata.name.clone(),
            pod_uid: pod.metadata.uid.clone(),
            is_docker: true,
            read_only: false,
            copy_from_image: true,
            csi: None,
            io_limits: None,
        };
        let data_dir = storage.data_dir.clone();
        blocking(move || record.write(&data_dir, &record.volume_id)).await?;
    }
    Ok(())
}

async fn populate(
    storage: &Storage,
    found: &Use,
    path: &Path,
    image: &str,
    wanted: &VolumeMount,
) -> Result<()> {
    let _alone = storage.lock(&format!("{}/image", found.volume_id)).await;
    let directory = path.to_owned();
    if blocking(move || fs::read_dir(directory).map(|mut entries| entries.next().is_none()))
        .await
        .at("list", path)?
    {
        engine(storage)?
            .copy_from_image(image, &absolute(&wanted.mount_path), path)
            .await?;
    }
    Ok(())
}
