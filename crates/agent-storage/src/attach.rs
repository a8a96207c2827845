//! Brings persistent volumes into pods: mounts them at `pods/{uid}/volumes/{name}`, or has the engine mount its own.

use std::{fs, path::Path, sync::Arc, time::Duration};

use nix::mount::{MsFlags, mount};
use skep_agent_runtime::blocking::blocking;
use skep_api::{
    AccessMode, ObjectKey, PersistentVolume, PersistentVolumeClaim, Pod, Volume, VolumeMode, well_known,
};

use skep_agent_node::clock;
use skep_observe_evidence::place::{Moment, Places};

use super::{
    Result, Storage, StorageError,
    attachment::attached,
    backend::{Backend, check_docker, is_block_device},
    csi::{self, Wanted},
    error::At,
    fs_group, id, replication, size_bytes, stall,
    users::{self, Use},
};

/// Provisioning is a pod's ordinary wait, and no failure until it has taken this long.
const PROVISION_TIMEOUT: Duration = Duration::from_secs(10);

const PROMOTION_POLL: Duration = Duration::from_millis(100);

/// The file of a block volume in its directory.
pub(super) const DEVICE: &str = "device";

/// Mounts the pod's persistent volumes; idempotent.
pub async fn attach(storage: &Arc<Storage>, pod: &Arc<Pod>) -> Result<()> {
    csi::prepare(storage, pod).await?;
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
    check_mode(pod, source, &volume)?;
    let backend = Backend::of(&storage.data_dir, &volume)?;
    if let Backend::Csi { .. } = backend {
        if !is_used(pod, source) {
            return Ok(());
        }
        return attach_csi(
            storage,
            pod,
            source,
            record(pod, source, &claim, &volume, &backend),
            claim,
        )
        .await;
    }
    let volume = promoted(storage, volume, &backend).await;
    if let Some(home) = volume.home().filter(|home| *home != storage.config.node_name) {
        return Err(StorageError::NotNow(format!(
            "the data of claim {} is on node {home}",
            claim.metadata.name
        )));
    }
    let _wanted = stall::want(storage, id(&volume));
    let _alone = storage.lock(id(&volume)).await;
    if let Backend::Docker(own) = &backend {
        check_docker(storage, &volume, own).await?;
    }
    let record = record(pod, source, &claim, &volume, &backend);
    let storage = Arc::clone(storage);
    let pod = Arc::clone(pod);
    let source = source.clone();
    blocking(move || {
        check_alone(&storage, &record, &claim)?;
        record.write(&storage.data_dir, &source.name)?;
        if record.is_docker {
            return Ok(());
        }
        if let Backend::Device(device) = &backend {
            return bind_device(device, &storage.volumes.mount_point(&pod, &source)?);
        }
        if let Backend::Directory(directory) = &backend
            && !directory.is_replicated()
            && volume.provided_size() < volume.size()
        {
            // The moment for a file system that cannot grow while mounted; the reconciler reports failures.
            drop(directory.resize(size_bytes(&volume)));
        }
        let group = (backend.takes_fs_group() && !record.read_only).then_some(&*pod);
        let path = backend.node_path();
        let places = Places::of_agent(&storage.data_dir);
        path.iter()
            .try_for_each(|path| places.check(path, Moment::Start))?;
        let opened = backend.open()?;
        path.iter()
            .try_for_each(|path| places.enter(path, Moment::Start, clock::now()))?;
        bind(&opened.path, group, &storage.volumes.mount_point(&pod, &source)?)
    })
    .await
}

async fn attach_csi(
    storage: &Arc<Storage>,
    pod: &Arc<Pod>,
    source: &Volume,
    record: Use,
    claim: Arc<PersistentVolumeClaim>,
) -> Result<()> {
    let wanted = Wanted::of(storage, pod, source);
    let wanted = wanted
        .ok_or_else(|| StorageError::NotNow(format!("the claim of volume {} has changed", source.name)))?;
    let checked = Arc::clone(storage);
    let own = record.clone();
    blocking(move || check_alone(&checked, &own, &claim)).await?;
    let published = csi::publish(storage, &wanted, &record).await?;
    let _alone = storage.lock(&record.volume_id).await;
    let storage = Arc::clone(storage);
    let pod = Arc::clone(pod);
    let source = source.clone();
    blocking(move || {
        let target = storage.volumes.mount_point(&pod, &source)?;
        if !published.path.is_dir() {
            return bind_device(&published.path, &target);
        }
        bind(
            &published.path,
            (published.takes_fs_group && !record.read_only).then_some(&pod),
            &target,
        )
    })
    .await
}

/// True if a container has the volume as a mount or a device.
pub(super) fn is_used(pod: &Pod, source: &Volume) -> bool {
    pod.spec.containers_with_ephemeral().any(|one| {
        one.volume_mounts.iter().any(|mount| mount.name == source.name)
            || one.volume_devices.iter().any(|device| device.name == source.name)
    })
}

/// A container takes a block volume as a device, and any other as a mount.
fn check_mode(pod: &Pod, source: &Volume, volume: &PersistentVolume) -> Result<()> {
    let name = &source.name;
    let mode = volume.spec.volume_mode;
    let mut containers = pod.spec.containers_with_ephemeral();
    let (wrong, field) = match mode {
        VolumeMode::Block => (
            containers.find(|one| one.volume_mounts.iter().any(|mount| mount.name == *name)),
            "volumeDevices",
        ),
        VolumeMode::Filesystem => (
            containers.find(|one| one.volume_devices.iter().any(|device| device.name == *name)),
            "volumeMounts",
        ),
    };
    wrong.map_or(Ok(()), |container| {
        Err(StorageError::NotNow(format!(
            "volume {name} has the volumeMode {mode:?}: container {} has to name it in {field}",
            container.name
        )))
    })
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
        io_limits: volume
            .driver()
            .and_then(|(driver, source)| skep_api::IoLimits::of(driver, &source.volume_attributes)),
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
        csi: None,
    }
}

/// A pod that was deleted by force may still run. Its successor of the same name waits for it, and with ReadWriteOncePod every pod.
fn check_alone(storage: &Storage, record: &Use, claim: &PersistentVolumeClaim) -> Result<()> {
    let is_exclusive = claim.spec.access_modes == [AccessMode::ReadWriteOncePod];
    let may_conflict = |uid: &str| {
        storage.roster.by_uid(uid).is_none_or(|other| {
            other.metadata.name == record.pod_name || (is_exclusive && other.claims().next().is_some())
        })
    };
    let mut others = users::among(&storage.data_dir, &record.volume_id, may_conflict)?
        .into_iter()
        .filter(|other| other.pod_uid != record.pod_uid && !storage.has_ended(&other.pod_uid));
    match others.find(|other| is_exclusive || other.pod_name == record.pod_name) {
        Some(other) if is_exclusive => Err(StorageError::Exclusive(other.pod_name)),
        Some(other) => Err(StorageError::InUse(other.pod_name)),
        None => Ok(()),
    }
}

/// Mounts the data, after giving it to the `fsGroup` of the pod, if there is one.
fn bind(data: &Path, group_of: Option<&Pod>, target: &Path) -> Result<()> {
    if let Some(pod) = group_of {
        fs_group::apply(data, pod).at("change the group of", data)?;
    }
    mount(Some(data), target, None::<&str>, MsFlags::MS_BIND, None::<&str>).at("mount", data)
}

/// Mounts a block device on the file [`DEVICE`] in the directory.
fn bind_device(device: &Path, directory: &Path) -> Result<()> {
    if !is_block_device(device) {
        return Err(StorageError::NotNow(format!(
            "the node has no block device {}",
            device.display()
        )));
    }
    let target = directory.join(DEVICE);
    fs::write(&target, "").at("create", &target)?;
    bind(device, None, &target)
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
    let mut updates = storage.assigned.subscribe();
    let _ = tokio::time::timeout(PROVISION_TIMEOUT, updates.wait_for(|_| find().is_some())).await;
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
    let (Backend::Directory(directory), Some(_)) = (backend, volume.replication()) else {
        return volume;
    };
    let is_mountable = || {
        let directory = directory.clone();
        blocking(move || replication::device(&directory.slot_owner()).is_ok())
    };
    let ready = async {
        while !is_mountable().await {
            tokio::time::sleep(PROMOTION_POLL).await;
        }
    };
    let _ = tokio::time::timeout(PROVISION_TIMEOUT, ready).await;
    storage.objects.volume(&volume.metadata.name).unwrap_or(volume)
}

/// An export or CSI volume that the pod names itself, as a volume.
fn inline(pod: &Pod, source: &Volume) -> PersistentVolume {
    let mut volume = PersistentVolume::default();
    volume.metadata.name = format!("{}-{}", pod.metadata.uid, source.name);
    volume.spec.nfs.clone_from(&source.nfs);
    volume.spec.csi = pod.inline_source(source);
    volume
}
