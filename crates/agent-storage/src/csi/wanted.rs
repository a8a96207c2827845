//! A pod's volume at a CSI driver, and the parts of the driver's requests that follow from the objects.

use std::{sync::Arc, time::Duration};

use serde_json::json;
use skep_agent_node::{clock, spec::Sources, volumes::ownership::fs_group};
use skep_api::{
    AccessMode, CsiVolumeSource, Kind, ObjectKey, PersistentVolume, PersistentVolumeClaim, Pod,
    SecretReference, Volume, VolumeMode,
    csi::{DriverSpec, FsGroupPolicy, Lifecycle},
};
use skep_volume_csi::messages::{Access, Capability, Map, Mount, NodeCapabilities, access, node_capability};

use super::Slot;
use crate::{Result, Storage, StorageError};

const PREFIX: &str = "csi.storage.k8s.io";

const TOKEN_SECONDS: i64 = 3600;

/// A pod's volume at a CSI driver.
#[derive(Clone)]
pub(crate) struct Wanted {
    pub(super) pod: Arc<Pod>,
    /// The volume's name in the pod.
    pub(super) name: String,
    /// `None` for an inline volume.
    pub(super) bound: Option<(Arc<PersistentVolumeClaim>, Arc<PersistentVolume>)>,
    pub(super) source: CsiVolumeSource,
    pub(super) spec: DriverSpec,
}

impl Wanted {
    /// `None` if the volume is of another sort, or its objects have not arrived.
    pub(crate) fn of(storage: &Storage, pod: &Arc<Pod>, volume: &Volume) -> Option<Self> {
        let (bound, source) = match pod.claim_of(volume) {
            Some(key) => {
                let claim = storage.objects.claim(&key)?;
                let volume = storage.objects.volume(&claim.spec.volume_name)?;
                let source = volume.external()?.into_owned();
                (Some((claim, volume)), source)
            }
            None => (None, pod.inline_source(volume)?),
        };
        let driver = storage
            .objects
            .csi(Kind::CSIDriver, ObjectKey::cluster(&source.driver));
        Some(Self {
            pod: Arc::clone(pod),
            name: volume.name.clone(),
            bound,
            source,
            spec: DriverSpec::of(driver.as_deref()),
        })
    }

    pub(super) fn slot(&self) -> Slot {
        (self.pod.metadata.uid.clone(), self.name.clone())
    }

    pub(super) fn directory_name(&self) -> &str {
        self.volume().map_or(&self.name, |volume| &volume.metadata.name)
    }

    pub(super) fn lifecycle(&self) -> Lifecycle {
        self.volume()
            .map_or(Lifecycle::Ephemeral, |_| Lifecycle::Persistent)
    }

    pub(super) fn is_block(&self) -> bool {
        self.volume()
            .is_some_and(|volume| volume.spec.volume_mode == VolumeMode::Block)
    }

    pub(super) fn capability(&self, capabilities: &NodeCapabilities) -> Capability {
        let first = self
            .volume()
            .and_then(|volume| volume.spec.access_modes.first().copied());
        let mode = match (
            first.unwrap_or_default(),
            capabilities.has(node_capability::COUNT_WRITERS),
        ) {
            (AccessMode::ReadWriteMany, _) => access::MANY_NODES_WRITE,
            (AccessMode::ReadOnlyMany, _) => access::MANY_NODES_READ,
            (AccessMode::ReadWriteOnce, true) => access::PODS_OF_ONE_NODE,
            (AccessMode::ReadWriteOncePod, true) => access::ONE_POD,
            (_, false) => access::ONE_NODE,
        };
        let group = fs_group(&self.pod).filter(|_| capabilities.has(node_capability::MOUNT_GROUP));
        let mount = Mount {
            fs_type: self.source.fs_type.clone(),
            flags: self
                .volume()
                .map_or_default(|volume| volume.spec.mount_options.clone()),
            group: group.map_or_default(|group| group.to_string()),
        };
        Capability {
            block: self.is_block().then_some(()),
            mount: (!self.is_block()).then_some(mount),
            access: Some(Access { mode }),
        }
    }

    /// True if the agent gives the files to the pod's `fsGroup`.
    pub(super) fn takes_fs_group(&self, capabilities: &NodeCapabilities) -> bool {
        let has_one_node = self.volume().is_none_or(|volume| {
            let mut modes = volume.spec.access_modes.iter();
            modes.any(|mode| matches!(mode, AccessMode::ReadWriteOnce | AccessMode::ReadWriteOncePod))
        });
        let is_wanted = match self.spec.fs_group_policy {
            FsGroupPolicy::ReadWriteOnceWithFsType => has_one_node && !self.source.fs_type.is_empty(),
            FsGroupPolicy::File => true,
            FsGroupPolicy::None => false,
        };
        is_wanted && !self.is_block() && !capabilities.has(node_capability::MOUNT_GROUP)
    }

    /// The volume's attributes, with the pod's identity and tokens if the driver requests them.
    pub(super) async fn context_for_pod(&self, storage: &Storage) -> Result<Map> {
        let meta = &self.pod.metadata;
        let mut context = self.source.volume_attributes.clone();
        let identity = [
            ("pod.name", meta.name.as_str()),
            ("pod.namespace", &meta.namespace),
            ("pod.uid", &meta.uid),
            ("serviceAccount.name", self.pod.spec.account_name()),
            ("ephemeral", if self.bound.is_some() { "false" } else { "true" }),
        ];
        if self.spec.pod_info_on_mount {
            context.extend(identity.map(|(key, value)| (format!("{PREFIX}/{key}"), value.to_owned())));
        }
        if !self.spec.service_account_token_in_secrets {
            context.extend(self.tokens(storage).await?);
        }
        Ok(context)
    }

    /// The values of `nodePublishSecretRef`, with the pod's tokens if the driver wants them there.
    pub(super) async fn secrets_for_pod(&self, storage: &Storage) -> Result<Map> {
        let mut values = secrets(storage, self.source.node_publish_secret_ref.as_deref())?;
        if self.spec.service_account_token_in_secrets {
            values.extend(self.tokens(storage).await?);
        }
        Ok(values)
    }

    /// Key and value for a request; `None` if the driver gets no tokens.
    async fn tokens(&self, storage: &Storage) -> Result<Option<(String, String)>> {
        if self.spec.token_requests.is_empty() || self.is_block() {
            return Ok(None);
        }
        let mut tokens = json!({});
        for request in &self.spec.token_requests {
            let seconds = request.expiration_seconds.unwrap_or(TOKEN_SECONDS);
            let issued = storage
                .csi
                .link
                .pod_token(&self.pod, &request.audience, seconds)
                .await;
            let issued = issued.map_err(|status| {
                StorageError::NotNow(format!("no token for the CSI driver: {}", status.message()))
            })?;
            let expires = clock::now().plus(Duration::from_secs(issued.expiration_seconds.unsigned_abs()));
            tokens[&request.audience] =
                json!({ "token": issued.token, "expirationTimestamp": expires.whole_secs() });
        }
        Ok(Some((
            format!("{PREFIX}/serviceAccount.tokens"),
            tokens.to_string(),
        )))
    }

    fn volume(&self) -> Option<&PersistentVolume> {
        self.bound.as_ref().map(|(_, volume)| &**volume)
    }
}

/// The values of a secret that a source names.
pub(super) fn secrets(storage: &Storage, reference: Option<&SecretReference>) -> Result<Map> {
    let Some(SecretReference { name, namespace }) = reference else {
        return Ok(Map::new());
    };
    let refused = |why: &str| StorageError::NotNow(format!("secret {namespace}/{name} {why}"));
    let secret = storage
        .objects
        .secret(namespace, name)
        .ok_or_else(|| refused("does not exist"))?;
    let text = |key: &String| {
        let value = secret.bytes(key).and_then(|bytes| String::from_utf8(bytes).ok());
        Ok((
            key.clone(),
            value.ok_or_else(|| {
                refused(&format!(
                    "has a key {key} that is not UTF-8, and CSI carries only text"
                ))
            })?,
        ))
    };
    secret.data.keys().map(text).collect()
}
