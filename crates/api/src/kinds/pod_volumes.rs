//! The objects that a pod names, and the storage drivers behind its volumes.

use std::collections::BTreeSet;

use serde::Deserialize;

use crate::{Container, CsiVolumeSource, Kind, ObjectKey, Pod, Volume, csi};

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
    /// The config maps, secrets and claims that the pod's variables, volumes and image pulls name.
    pub fn named_objects(&self) -> BTreeSet<(Kind, ObjectKey)> {
        let spec = &self.spec;
        let containers = spec
            .containers_with_ephemeral()
            .flat_map(Container::config_sources);
        let volumes = spec.volumes.iter().flat_map(Volume::config_sources);
        let pulls = spec
            .image_pull_secrets
            .iter()
            .map(|secret| (Kind::Secret, secret.name.as_str()));
        let namespace = &self.metadata.namespace;
        containers
            .chain(volumes)
            .chain(pulls)
            .filter(|(_, name)| !name.is_empty())
            .map(|(kind, name)| (kind, ObjectKey::new(namespace, name)))
            .chain(self.claims().map(|key| (Kind::PersistentVolumeClaim, key)))
            .collect()
    }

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
