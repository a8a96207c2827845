//! Brings persistent volumes into pods: mounts them at `pods/{uid}/volumes/{name}`, or has the engine mount its own.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use nix::mount::{MsFlags, mount};
use skep_api::{
    AccessMode, Container, ObjectKey, PersistentVolume, PersistentVolumeClaim, Pod, Volume, VolumeMount,
    well_known,
};
use tokio::sync::OwnedRwLockReadGuard;

use super::{
    Result, Storage, StorageError,
    backend::Backend,
    error::At,
    fs_group, id,
    manage::{check_docker, engine},
    replication, size_bytes,
    users::{self, Use},
};
use crate::{
    blocking::blocking,
    runtime::{ContainerSpec, EngineMount},
    spec::absolute,
    volumes::tmpfs::mounts_below,
};

/// Provisioning is a pod's ordinary wait, and no failure until it has taken this long.
const PROVISION_TIMEOUT: Duration = Duration::from_secs(10);

const PROMOTION_POLL: Duration = Duration::from_millis(100);

/// The persistent volumes of a pod by name. None is copied while this lives.
#[derive(Debug, Default)]
pub(crate) struct Held {
    uses: BTreeMap<String, (Use, PathBuf)>,
    _locks: Vec<OwnedRwLockReadGuard<()>>,
}

/// Mounts the pod's persistent volumes; idempotent.
pub(crate) async fn attach(storage: &Arc<Storage>, pod: &Arc<Pod>) -> Result<()> {
    for source in pod.spec.volumes.iter().filter(|source| source.needs_driver()) {
        // The engine would create a Docker volume anew that has been removed, so it is checked again.
        if attached(storage, pod, source)
            .await?
            .is_none_or(|(found, _)| found.is_docker)
        {
            attach_one(storage, pod, source).await?;
        }
    }
    Ok(())
}

/// To be kept while a container of the pod is created and started.
pub(crate) async fn hold(storage: &Arc<Storage>, pod: &Arc<Pod>) -> Result<Held> {
    let mut uses = BTreeMap::new();
    for source in pod.spec.volumes.iter().filter(|source| source.needs_driver()) {
        let found = attached(storage, pod, source).await?;
        let unmounted = || StorageError::NotNow(format!("volume {} is no longer mounted", source.name));
        uses.insert(source.name.clone(), found.ok_or_else(unmounted)?);
    }
    let ids: BTreeSet<_> = uses.values().map(|(found, _)| found.volume_id.clone()).collect();
    let mut locks = Vec::new();
    for id in ids {
        locks.push(storage.lock_shared(&id).await);
    }
    Ok(Held { uses, _locks: locks })
}

/// Adapts the mounts of a new container to its persistent volumes, and fills empty ones from its image where asked.
pub(crate) async fn complete(
    storage: &Storage,
    held: &Held,
    container: &Container,
    spec: &mut ContainerSpec,
) -> Result<()> {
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
pub(crate) async fn note_use(storage: &Storage, pod: &Pod, volumes: Vec<String>) -> Result<()> {
    for volume_id in volumes {
        let record = Use {
            volume_id,
            pod_name: pod.metadata.name.clone(),
            pod_uid: pod.metadata.uid.clone(),
            is_docker: true,
            read_only: false,
            copy_from_image: true,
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
    let folder = path.to_owned();
    if blocking(move || fs::read_dir(folder).map(|mut entries| entries.next().is_none()))
        .await
        .at("list", path)?
    {
        engine(storage)?
            .copy_from_image(image, &absolute(&wanted.mount_path), path)
            .await?;
    }
    Ok(())
}

/// The record and the path of a volume that is in place.
async fn attached(storage: &Arc<Storage>, pod: &Arc<Pod>, source: &Volume) -> Result<Option<(Use, PathBuf)>> {
    let (storage, pod, source) = (Arc::clone(storage), Arc::clone(pod), source.clone());
    blocking(move || {
        let path = storage.volumes.mount_point(&pod, &source)?;
        let is_mounted = !mounts_below(&path)?.is_empty();
        let found = Use::read(&storage.data_dir, &pod.metadata.uid, &source.name)?;
        Ok(found
            .filter(|found| found.is_docker || is_mounted)
            .map(|found| (found, path)))
    })
    .await
}

async fn attach_one(storage: &Arc<Storage>, pod: &Arc<Pod>, source: &Volume) -> Result<()> {
    let (claim, volume) = match pod.claim_of(source) {
        Some(key) => bound(storage, &key).await?,
        None => (Arc::default(), Arc::new(inline(pod, source))),
    };
    if source.ephemeral.is_some()
        && claim
            .metadata
            .controller()
            .is_none_or(|owner| owner.uid != pod.metadata.uid)
    {
        return Err(StorageError::NotNow(format!(
            "claim {} was not created for this pod",
            claim.metadata.name
        )));
    }
    let backend = Backend::of(&storage.data_dir, &volume)?;
    let volume = promoted(storage, volume, &backend).await;
    if let Some(home) = volume.home().filter(|home| *home != storage.config.node_name) {
        return Err(StorageError::NotNow(format!(
            "the data of claim {} is on node {home}",
            claim.metadata.name
        )));
    }
    let _alone = storage.lock(id(&volume)).await;
    if let Backend::Docker(own) = &backend {
        check_docker(storage, &volume, own).await?;
    }
    let record = record(pod, source, &claim, &volume, &backend);
    let (storage, pod, source) = (Arc::clone(storage), Arc::clone(pod), source.clone());
    blocking(move || {
        check_alone(&storage, &record, &claim)?;
        record.write(&storage.data_dir, &source.name)?;
        if record.is_docker {
            return Ok(());
        }
        if let Backend::Folder(folder) = &backend
            && !folder.is_replicated()
            && volume.provided_size() < volume.size()
        {
            // The moment for a file system that cannot grow while mounted; the reconciler reports failures.
            drop(folder.resize(size_bytes(&volume)));
        }
        bind(
            &backend,
            &pod,
            &record,
            &storage.volumes.mount_point(&pod, &source)?,
        )
    })
    .await
}

fn record(
    pod: &Pod,
    source: &Volume,
    claim: &PersistentVolumeClaim,
    volume: &PersistentVolume,
    backend: &Backend,
) -> Use {
    Use {
        volume_id: id(volume).to_owned(),
        pod_name: pod.metadata.name.clone(),
        pod_uid: pod.metadata.uid.clone(),
        is_docker: matches!(backend, Backend::Docker(_)),
        read_only: source
            .persistent_volume_claim
            .as_ref()
            .is_some_and(|source| source.read_only)
            || volume.spec.nfs.as_ref().is_some_and(|source| source.read_only)
            || volume.spec.csi.as_ref().is_some_and(|source| source.read_only),
        copy_from_image: claim
            .metadata
            .annotations
            .get(well_known::COPY_FROM_IMAGE)
            .is_some_and(|value| value == "true"),
    }
}

/// A pod that was deleted by force may still run. Its successor of the same name waits for it, and with ReadWriteOncePod every pod.
fn check_alone(storage: &Storage, record: &Use, claim: &PersistentVolumeClaim) -> Result<()> {
    let is_exclusive = claim.spec.access_modes == [AccessMode::ReadWriteOncePod];
    let mut others = users::of(&storage.data_dir, &record.volume_id)?
        .into_iter()
        .filter(|other| other.pod_uid != record.pod_uid && !storage.has_ended(&other.pod_uid));
    others
        .find(|other| is_exclusive || other.pod_name == record.pod_name)
        .map_or(Ok(()), |other| Err(StorageError::InUse(other.pod_name)))
}

fn bind(backend: &Backend, pod: &Pod, record: &Use, target: &Path) -> Result<()> {
    let data = backend.open()?;
    if backend.takes_fs_group() && !record.read_only {
        fs_group::apply(&data.path, pod).at("change the group of", &data.path)?;
    }
    mount(
        Some(&data.path),
        target,
        None::<&str>,
        MsFlags::MS_BIND,
        None::<&str>,
    )
    .at("mount", &data.path)
}

/// The claim and its volume, once that can be mounted.
async fn bound(
    storage: &Storage,
    key: &ObjectKey,
) -> Result<(Arc<PersistentVolumeClaim>, Arc<PersistentVolume>)> {
    let find = || {
        let claim = storage.objects.claim(key)?;
        let volume = storage.objects.volume(&claim.spec.volume_name)?;
        (volume.belongs_to(&claim.metadata) && volume.is_usable()).then_some((claim, volume))
    };
    let mut news = storage.assigned.subscribe();
    let _ = tokio::time::timeout(PROVISION_TIMEOUT, news.wait_for(|_| find().is_some())).await;
    find().ok_or_else(|| {
        let claim = storage.objects.claim(key);
        let why = claim.as_ref().map_or("it does not exist", |claim| {
            claim.waits_for().unwrap_or("it is not bound")
        });
        StorageError::NotNow(format!("claim {}: {why}", key.name))
    })
}

/// Gives a replicated volume the time to be handed over to this node; returns it as it is then.
async fn promoted(
    storage: &Storage,
    volume: Arc<PersistentVolume>,
    backend: &Backend,
) -> Arc<PersistentVolume> {
    let (Backend::Folder(folder), Some(_)) = (backend, volume.replication()) else {
        return volume;
    };
    let is_mountable = || {
        let folder = folder.clone();
        blocking(move || replication::device(&folder).is_ok())
    };
    let ready = async {
        while !is_mountable().await {
            tokio::time::sleep(PROMOTION_POLL).await;
        }
    };
    let _ = tokio::time::timeout(PROVISION_TIMEOUT, ready).await;
    storage.objects.volume(&volume.metadata.name).unwrap_or(volume)
}

/// An export that the pod names itself, as a volume.
fn inline(pod: &Pod, source: &Volume) -> PersistentVolume {
    let mut volume = PersistentVolume::default();
    volume.metadata.name = format!("{}-{}", pod.metadata.uid, source.name);
    volume.spec.nfs.clone_from(&source.nfs);
    volume
}
