//! Docker's volumes, and pausing of containers.

use std::{
    collections::BTreeSet,
    io::{self, Read},
    path::Path,
    sync::MutexGuard,
};

use async_trait::async_trait;
use bollard::{
    models::{
        ContainerCreateBody, HostConfig, Mount, MountType, MountVolumeOptions,
        MountVolumeOptionsDriverConfig, VolumeCreateRequest,
    },
    query_parameters::{
        CreateContainerOptions, DownloadFromContainerOptions, ListContainersOptionsBuilder,
        RemoveVolumeOptions,
    },
};
use futures::{StreamExt, TryStreamExt, future::join_all};
use skep_agent_runtime::{
    EngineMount, EngineStorage, EngineVolume, RuntimeError, VolumeLocation, blocking::joined,
};
use skep_sys::Locked;
use tokio::task::spawn_blocking;
use tokio_util::io::{StreamReader, SyncIoBridge};

use skep_api::marks::ENGINE_VOLUME;

use super::{Docker, error, lifecycle};

const FILE_BYTES_MAX: usize = 4 << 20;

#[async_trait]
impl EngineStorage for Docker {
    async fn create_volume(&self, volume: &EngineVolume) -> Result<(), RuntimeError> {
        let request = VolumeCreateRequest {
            name: Some(volume.name.clone()),
            driver: Some(volume.driver.clone()),
            driver_opts: Some(volume.options.clone().into_iter().collect()),
            labels: Some([(ENGINE_VOLUME.to_owned(), volume.owner.clone())].into()),
            ..VolumeCreateRequest::default()
        };
        self.client()
            .await?
            .create_volume(request)
            .await
            .map(drop)
            .map_err(error::from)
    }

    async fn has_volume(&self, name: &str) -> Result<bool, RuntimeError> {
        match self.client().await?.inspect_volume(name).await {
            Err(failure) if error::is_not_found(&failure) => Ok(false),
            found => found.map(|_| true).map_err(error::from),
        }
    }

    async fn is_volume_busy(&self, name: &str) -> Result<bool, RuntimeError> {
        // Without `all`, Docker lists the containers that run, restart or are paused.
        let filters = [("volume", vec![name])].into();
        let options = ListContainersOptionsBuilder::new().filters(&filters).build();
        let found = self.client().await?.list_containers(Some(options)).await;
        Ok(!found.map_err(error::from)?.is_empty())
    }

    async fn locate_volume(&self, name: &str) -> Result<Option<VolumeLocation>, RuntimeError> {
        let volume = match self.client().await?.inspect_volume(name).await {
            Err(failure) if error::is_not_found(&failure) => return Ok(None),
            found => found.map_err(error::from)?,
        };
        let is_bind = volume
            .options
            .get("o")
            .is_some_and(|all| all.split(',').any(|one| one.ends_with("bind")));
        Ok(Some(
            match (volume.driver.as_str(), volume.options.get("device")) {
                ("local", None) => VolumeLocation::Directory(volume.mountpoint.into()),
                ("local", Some(device)) if is_bind => VolumeLocation::Directory(device.into()),
                _ => VolumeLocation::Driver,
            },
        ))
    }

    async fn remove_volume(&self, volume: &EngineVolume) -> Result<(), RuntimeError> {
        let client = &self.client().await?;
        let labels = match client.inspect_volume(&volume.name).await {
            Ok(found) => found.labels,
            Err(failure) => return lifecycle::unless_gone(Err(failure)),
        };
        let is_own = labels
            .get(ENGINE_VOLUME)
            .is_some_and(|creator| claim_uid(creator) == claim_uid(&volume.owner));
        if volume.name != volume.owner && !is_own {
            return Ok(());
        }
        lifecycle::unless_gone(
            client
                .remove_volume(&volume.name, None::<RemoveVolumeOptions>)
                .await,
        )
    }

    /// The engine fills an empty volume when it creates a container. So the directory becomes the anonymous volume of a container
    /// that is never started.
    async fn copy_from_image(&self, image: &str, path: &str, directory: &Path) -> Result<(), RuntimeError> {
        let options = [
            ("type", "none"),
            ("o", "bind"),
            ("device", &directory.to_string_lossy()),
        ]
        .map(|(name, value)| (name.to_owned(), value.to_owned()));
        let driver = MountVolumeOptionsDriverConfig {
            name: Some("local".to_owned()),
            options: Some(options.into()),
        };
        let mount = volume_at(
            path,
            MountVolumeOptions {
                driver_config: Some(driver),
                ..MountVolumeOptions::default()
            },
        );
        let id = self.create_idle(image, vec![mount]).await?;
        lifecycle::remove(&self.client().await?, &id).await
    }

    async fn unpack_image(&self, image: &str, directory: &Path) -> Result<(), RuntimeError> {
        let client = &self.client().await?;
        let directory = directory.to_owned();
        let id = self.create_idle(image, Vec::new()).await?;
        let export = client.export_container(&id).map_err(io::Error::other).boxed();
        let export = SyncIoBridge::new(StreamReader::new(export));
        // Unpacking writes nothing outside the directory, makes no devices, and drops setuid bits.
        let unpacked = spawn_blocking(move || {
            let mut archive = tar::Archive::new(export);
            archive.set_preserve_ownerships(true);
            archive.unpack(directory)
        });
        let unpacked = joined(unpacked.await).unwrap_or_else(|| Err(io::ErrorKind::Interrupted.into()));
        lifecycle::remove(client, &id).await?;
        unpacked.map_err(|error| RuntimeError::Engine(format!("cannot unpack {image}: {error}")))
    }

    async fn read_from_image(&self, image: &str, paths: &[&str]) -> Result<Vec<String>, RuntimeError> {
        let client = &self.client().await?;
        let id = self.create_idle(image, Vec::new()).await?;
        let texts = join_all(paths.iter().map(|path| read_file(client, &id, path))).await;
        lifecycle::remove(client, &id).await?;
        texts.into_iter().collect()
    }

    async fn pause(&self, id: &str) -> Result<(), RuntimeError> {
        self.paused().insert(id.to_owned());
        self.client()
            .await?
            .pause_container(id)
            .await
            .map_err(error::from)
    }

    async fn resume(&self, id: &str) -> Result<(), RuntimeError> {
        let resumed = self.client().await?.unpause_container(id).await;
        self.paused().remove(id);
        resumed.map_err(error::from)
    }

    fn is_paused(&self, id: &str) -> bool {
        self.paused().contains(id)
    }
}

impl Docker {
    /// Creates a container that is never started.
    async fn create_idle(&self, image: &str, mounts: Vec<Mount>) -> Result<String, RuntimeError> {
        let client = &self.client().await?;
        let body = ContainerCreateBody {
            image: Some(super::images::local_name(client, image).await?),
            entrypoint: Some(vec!["never-started".to_owned()]),
            host_config: Some(HostConfig {
                mounts: Some(mounts),
                network_mode: Some("none".to_owned()),
                ..HostConfig::default()
            }),
            ..ContainerCreateBody::default()
        };
        let created = client
            .create_container(None::<CreateContainerOptions>, body)
            .await;
        let created = created.map_err(error::from)?;
        self.warnings.add(None, created.warnings);
        Ok(created.id)
    }

    fn paused(&self) -> MutexGuard<'_, BTreeSet<String>> {
        self.paused.locked()
    }
}

async fn read_file(client: &bollard::Docker, id: &str, path: &str) -> Result<String, RuntimeError> {
    let options = DownloadFromContainerOptions {
        path: path.to_owned(),
    };
    let mut chunks = client.download_from_container(id, Some(options)).boxed();
    let mut bytes = Vec::new();
    while let Some(chunk) = chunks.next().await {
        match chunk {
            Err(error) if error::is_not_found(&error) => return Ok(String::new()),
            chunk => bytes.extend(chunk.map_err(error::from)?),
        }
        if bytes.len() > FILE_BYTES_MAX {
            return Err(RuntimeError::Invalid(format!(
                "{path} has more than {FILE_BYTES_MAX} bytes"
            )));
        }
    }
    // Links and directories have no content.
    let mut archive = tar::Archive::new(&bytes[..]);
    let first = archive
        .entries()
        .ok()
        .and_then(|mut entries| entries.next()?.ok());
    let mut content = Vec::new();
    let read = first.map(|entry| entry.take(FILE_BYTES_MAX as u64).read_to_end(&mut content));
    read.transpose()
        .map_err(|error| RuntimeError::Engine(format!("cannot read {path}: {error}")))?;
    Ok(String::from_utf8_lossy(&content).into_owned())
}

pub(super) fn mount(volume: &EngineMount) -> Mount {
    let options = MountVolumeOptions {
        no_copy: Some(!volume.copy_from_image),
        ..MountVolumeOptions::default()
    };
    Mount {
        source: Some(volume.name.clone()),
        read_only: Some(volume.read_only),
        ..volume_at(&volume.target, options)
    }
}

/// The volumes of one claim are `pvc-UID`, and `pvc-UID-N` after a restore, which goes on with a Docker volume of a given name.
fn claim_uid(owner: &str) -> &str {
    const UID_BYTES: usize = 36;
    owner
        .strip_prefix("pvc-")
        .and_then(|rest| rest.get(..UID_BYTES))
        .unwrap_or(owner)
}

fn volume_at(target: &str, options: MountVolumeOptions) -> Mount {
    Mount {
        target: Some(target.to_owned()),
        typ: Some(MountType::VOLUME),
        volume_options: Some(options),
        ..Mount::default()
    }
}
