//! Docker's volumes, and pausing of containers.

use std::{collections::BTreeSet, path::Path, sync::MutexGuard};

use async_trait::async_trait;
use bollard::{
    models::{
        ContainerCreateBody, HostConfig, Mount, MountType, MountVolumeOptions,
        MountVolumeOptionsDriverConfig, VolumeCreateRequest,
    },
    query_parameters::{CreateContainerOptions, RemoveVolumeOptions},
};
use skep_sys::Locked;

use super::{Docker, error, lifecycle};
use crate::runtime::{EngineMount, EngineStorage, EngineVolume, RuntimeError};

#[async_trait]
impl EngineStorage for Docker {
    async fn create_volume(&self, volume: &EngineVolume) -> Result<(), RuntimeError> {
        let request = VolumeCreateRequest {
            name: Some(volume.name.clone()),
            driver: Some(volume.driver.clone()),
            driver_opts: Some(volume.options.clone().into_iter().collect()),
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

    async fn remove_volume(&self, name: &str) -> Result<(), RuntimeError> {
        lifecycle::unless_gone(
            self.client()
                .await?
                .remove_volume(name, None::<RemoveVolumeOptions>)
                .await,
        )
    }

    /// The engine fills an empty volume when it creates a container. So the folder becomes the anonymous volume of a container
    /// that is never started.
    async fn copy_from_image(&self, image: &str, path: &str, folder: &Path) -> Result<(), RuntimeError> {
        let options = [
            ("type", "none"),
            ("o", "bind"),
            ("device", &folder.to_string_lossy()),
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
        let body = ContainerCreateBody {
            image: Some(super::images::local_name(self.client().await?, image).await?),
            entrypoint: Some(vec!["never-started".to_owned()]),
            host_config: Some(HostConfig {
                mounts: Some(vec![mount]),
                network_mode: Some("none".to_owned()),
                ..HostConfig::default()
            }),
            ..ContainerCreateBody::default()
        };
        let client = self.client().await?;
        let created = client
            .create_container(None::<CreateContainerOptions>, body)
            .await
            .map_err(error::from)?;
        lifecycle::remove(client, &created.id).await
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
    fn paused(&self) -> MutexGuard<'_, BTreeSet<String>> {
        self.paused.locked()
    }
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

fn volume_at(target: &str, options: MountVolumeOptions) -> Mount {
    Mount {
        target: Some(target.to_owned()),
        typ: Some(MountType::VOLUME),
        volume_options: Some(options),
        ..Mount::default()
    }
}
