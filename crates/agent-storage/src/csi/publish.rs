//! Has a driver stage, publish and expand a pod's volume.

use std::{path::PathBuf, sync::Arc, time::Duration};

use skep_agent_runtime::blocking::blocking;
use skep_api::{
    Kind, PersistentVolumeStatus, Struct,
    csi::{Attachment, Lifecycle},
};
use skep_proto::VolumeReport;
use skep_sys::Locked;
use skep_volume_csi::{
    CallError, Socket,
    messages::{Expand, Map, NodeCapabilities, Publish, Size, Stage, node_capability},
};

use super::{
    Wanted, directory,
    publication::{Progress, Publication},
    save,
    wanted::secrets,
};
use crate::{Result, Storage, StorageError, users::Use};

/// Registration and attaching are a pod's ordinary wait, and no failure until they have taken this long.
const WAIT_TIMEOUT: Duration = Duration::from_secs(30);

/// A volume that is in place.
pub(crate) struct Published {
    pub path: PathBuf,
    pub(crate) takes_fs_group: bool,
}

/// The calls for one volume of one pod.
pub(super) struct Calls<'a> {
    pub(super) storage: &'a Arc<Storage>,
    pub(super) wanted: &'a Wanted,
    pub(super) socket: Socket,
    pub(super) capabilities: NodeCapabilities,
}

/// Idempotent.
pub(crate) async fn publish(storage: &Arc<Storage>, wanted: &Wanted, record: &Use) -> Result<Published> {
    check_lifecycle(wanted)?;
    wait(storage, || storage.csi.socket(&wanted.source.driver)).await?;
    let calls = Calls::new(storage, wanted).await?;
    let _alone = storage.lock(&wanted.source.unique_name()).await;
    let mut publication = storage
        .csi
        .publication(&wanted.slot())
        .map_or_else(|| calls.plan(), Ok)?;
    publication.needs_attachment = calls.needs_attachment();
    save(storage, &wanted.name, record, &publication).await?;
    let context = wait(storage, || calls.publish_context()).await?;
    let planned = publication.clone();
    let described = wanted.clone();
    let node = storage.config.node_name.clone();
    blocking(move || directory::create_for(&planned, &described, &node)).await?;
    if let Some(path) = publication.staging.clone() {
        let request = calls.stage_request(&publication, context.clone())?;
        let is_staged = storage.csi.state.locked().staged.contains(&path);
        let stage = async {
            if is_staged {
                Ok(())
            } else {
                calls.socket.stage(request).await
            }
        };
        calls
            .advance(record, &mut publication, Progress::Staged, stage)
            .await?;
        storage.csi.state.locked().staged.insert(path);
    }
    let request = calls
        .publish_request(&publication, context, record.read_only)
        .await?;
    calls
        .advance(
            record,
            &mut publication,
            Progress::Published,
            calls.socket.publish(request),
        )
        .await?;
    let placed = publication.clone();
    let may_be_plain = wanted.bound.is_none() || !storage.config.checks_csi_mounts;
    blocking(move || directory::check_published(&placed, may_be_plain)).await?;
    if awaits_expansion(wanted) {
        // The failure is in the claim's status, and keeps no pod from its data.
        drop(expand(&calls, &publication).await);
    }
    Ok(Published {
        path: publication.target,
        takes_fs_group: wanted.takes_fs_group(&calls.capabilities),
    })
}

/// Anyone who may create a pod chooses the attributes of an inline volume, so a driver has to declare that it expects those.
fn check_lifecycle(wanted: &Wanted) -> Result<()> {
    let mode = wanted.lifecycle();
    let driver = &wanted.source.driver;
    if wanted.spec.volume_lifecycle_modes.contains(&mode) {
        return Ok(());
    }
    let remedy = match mode {
        Lifecycle::Ephemeral => "use a claim",
        Lifecycle::Persistent => "name the driver inline",
    };
    Err(StorageError::NotNow(format!(
        "volume {}: no CSIDriver {driver} lists {mode:?} in its volumeLifecycleModes: {remedy}",
        wanted.name
    )))
}

/// The first success of `check`, or its last error.
async fn wait<T>(storage: &Storage, check: impl Fn() -> Result<T>) -> Result<T> {
    let mut updates = storage.csi.updates.subscribe();
    let _ = tokio::time::timeout(WAIT_TIMEOUT, async {
        while check().is_err() && updates.changed().await.is_ok() {}
    })
    .await;
    check()
}

impl<'a> Calls<'a> {
    pub(super) async fn new(storage: &'a Arc<Storage>, wanted: &'a Wanted) -> Result<Self> {
        let driver = wanted.source.driver.clone();
        let socket = storage.csi.socket(&driver)?;
        let capabilities = socket
            .capabilities()
            .await
            .map_err(|error| StorageError::Driver { driver, error })?;
        Ok(Self {
            storage,
            wanted,
            socket,
            capabilities,
        })
    }

    /// The attacher's result, once the volume is attached and the servers know that this node uses it.
    pub(super) fn publish_context(&self) -> Result<Map> {
        if !self.needs_attachment() {
            return Ok(Map::new());
        }
        let storage = self.storage;
        let source = &self.wanted.source;
        let object = storage.objects.csi(
            Kind::VolumeAttachment,
            source.attachment(&storage.config.node_name),
        );
        let why = match object.as_deref().map(Attachment) {
            None if !storage.csi.link.is_up() => {
                "only a server can say whether it belongs here, and none answers".to_owned()
            }
            None => "it has no VolumeAttachment here yet".to_owned(),
            Some(one) if one.status().attached && !one.0.meta().is_deleting() => {
                if storage
                    .csi
                    .state
                    .locked()
                    .acknowledged
                    .contains(&source.unique_name())
                {
                    return Ok(one.status().attachment_metadata);
                }
                "the servers have yet to record that this node uses it".to_owned()
            }
            Some(one) if one.error().is_empty() => format!(
                "the attacher of {} has yet to answer: run it, or create the CSIDriver anew with attachRequired: false",
                source.driver
            ),
            Some(one) => format!("the attacher of {} says: {}", source.driver, one.error()),
        };
        Err(StorageError::NotNow(format!(
            "volume {} is not attached: {why}",
            self.wanted.directory_name()
        )))
    }

    pub(super) async fn publish_request(
        &self,
        publication: &Publication,
        publish_context: Map,
        read_only: bool,
    ) -> Result<Publish> {
        Ok(Publish {
            volume_id: publication.handle.clone(),
            publish_context,
            staging_path: staging_path(publication),
            target_path: publication.target.display().to_string(),
            capability: Some(self.wanted.capability(&self.capabilities)),
            read_only,
            secrets: self.wanted.secrets_for_pod(self.storage).await?,
            volume_context: self.wanted.context_for_pod(self.storage).await?,
        })
    }

    fn stage_request(&self, publication: &Publication, publish_context: Map) -> Result<Stage> {
        Ok(Stage {
            volume_id: publication.handle.clone(),
            publish_context,
            staging_path: staging_path(publication),
            capability: Some(self.wanted.capability(&self.capabilities)),
            secrets: secrets(self.storage, self.wanted.source.node_stage_secret_ref.as_deref())?,
            volume_context: self.wanted.source.volume_attributes.clone(),
        })
    }

    fn needs_attachment(&self) -> bool {
        self.wanted.spec.attach_required && self.wanted.bound.is_some()
    }

    fn plan(&self) -> Result<Publication> {
        let root = self.storage.config.kubelet_dir.as_deref();
        let root =
            root.ok_or_else(|| StorageError::NotNow("this agent runs with --kubelet-dir none".to_owned()))?;
        let (staging, target) = directory::paths(root, self.wanted);
        Ok(Publication {
            driver: self.wanted.source.driver.clone(),
            handle: self.wanted.source.volume_handle.clone(),
            staging: (self.capabilities.has(node_capability::STAGE) && self.wanted.bound.is_some())
                .then_some(staging),
            target,
            is_block: self.wanted.is_block(),
            needs_attachment: self.needs_attachment(),
            progress: Progress::None,
        })
    }

    /// Records a step before its call, and takes that back if the driver refuses: it might refuse to undo the call, too.
    async fn advance(
        &self,
        record: &Use,
        publication: &mut Publication,
        step: Progress,
        call: impl Future<Output = std::result::Result<(), CallError>>,
    ) -> Result<()> {
        let before = publication.clone();
        publication.progress = publication.progress.max(step);
        save(self.storage, &self.wanted.name, record, publication).await?;
        let result = call.await;
        if result.as_ref().is_err_and(CallError::is_final) {
            save(self.storage, &self.wanted.name, record, &before).await?;
        }
        result.map_err(|error| before.failed(error))
    }
}

fn staging_path(publication: &Publication) -> String {
    let path = publication.staging.as_ref();
    path.map_or_default(|path| path.display().to_string())
}

/// True if the driver's resizer has left the file system to the nodes, and none has grown it.
pub(super) fn awaits_expansion(wanted: &Wanted) -> bool {
    let bound = wanted.bound.as_ref();
    bound.is_some_and(|(claim, volume)| {
        claim.awaits_node_expansion() && volume.status.capacity < Some(volume.size())
    })
}

/// Grows the file system to the volume's size, and reports the result.
pub(super) async fn expand(calls: &Calls<'_>, publication: &Publication) -> Result<()> {
    let storage = calls.storage;
    let wanted = calls.wanted;
    let Some((_, volume)) = &wanted.bound else {
        return Ok(());
    };
    let expanded = async {
        if !calls.capabilities.has(node_capability::EXPAND) {
            return Err(StorageError::NotNow(format!(
                "the CSI driver {} cannot expand volumes on a node",
                publication.driver
            )));
        }
        let request = Expand {
            volume_id: publication.handle.clone(),
            target_path: publication.target.display().to_string(),
            size: Some(Size {
                required_bytes: volume.size().units(),
            }),
            staging_path: staging_path(publication),
            capability: Some(wanted.capability(&calls.capabilities)),
            secrets: secrets(storage, wanted.source.node_expand_secret_ref.as_deref())?,
        };
        calls
            .socket
            .expand(request)
            .await
            .map_err(|error| publication.failed(error))
    }
    .await;
    let mut status = PersistentVolumeStatus::default();
    match &expanded {
        Ok(()) => status.capacity = Some(volume.size()),
        Err(error) => status.error = format!("node {}: {error}", storage.config.node_name),
    }
    storage.outbox.volume(VolumeReport {
        name: volume.metadata.name.clone(),
        uid: volume.metadata.uid.clone(),
        status: Struct::of(&status).ok(),
        copy: None,
    });
    expanded
}
