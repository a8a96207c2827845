//! The claims and storage drivers behind a pod's volumes.

use serde::Deserialize;

use crate::{CsiVolumeSource, ObjectKey, Pod, Volume, csi};

impl Volume {
    /// True if a storage driver provides the volume: a claim, an NFS export or an inline CSI volume.
    pub fn needs_driver(&self) -> bool {
        self.persistent_volume_claim.is_some()
            || self.ephemeral.is_some()
            || self.nfs.is_some()
            || self.foreign.get("csi").is_some()
    }
}

impl Pod {
    /// The claim behind one of the pod's volumes.
    pub fn claim_of(&self, volume: &Volume) -> Option<ObjectKey> {
        let named = volume
            .persistent_volume_claim
            .as_ref()
            .map(|source| source.claim_name.clone());
        let own = || {
            volume
                .ephemeral
                .as_ref()
                .map(|_| format!("{}-{}", self.metadata.name, volume.name))
        };
        Some(ObjectKey::new(&self.metadata.namespace, named.or_else(own)?))
    }

    /// The claims behind the pod's volumes.
    pub fn claims(&self) -> impl Iterator<Item = ObjectKey> {
        self.spec
            .volumes
            .iter()
            .filter_map(|volume| self.claim_of(volume))
    }

    /// True if the pod runs only on agents with storage drivers.
    pub fn needs_storage_drivers(&self) -> bool {
        self.spec.volumes.iter().any(Volume::needs_driver)
    }

    /// One of the pod's volumes as a source, if it names a CSI driver inline.
    pub fn inline_source(&self, volume: &Volume) -> Option<CsiVolumeSource> {
        let mut source = CsiVolumeSource::deserialize(volume.foreign.get("csi")?).ok()?;
        source.volume_handle = format!("csi-{}", csi::digest(&[&self.metadata.uid, &volume.name]));
        if let Some(secret) = &mut source.node_publish_secret_ref {
            secret.namespace.clone_from(&self.metadata.namespace);
        }
        Some(source)
    }
}
