//! Finds pods, claims, volumes and attachments through the storage indexes.

use std::sync::Arc;

use skep_api::{Kind, ObjectKey, PersistentVolume, PersistentVolumeClaim, Pod, Resource, csi::Attachment};

use super::Group;
use crate::State;

impl State {
    /// The pods that name a claim, whatever their phase and whether they have a node or not.
    pub fn pods_claiming(&self, claim: &ObjectKey) -> impl Iterator<Item = &Pod> + use<'_> {
        self.members(Group::PodsOfClaim(claim.clone()))
    }

    /// The pods that name a claim, have a node, and have not terminated: those that may have its volume mounted.
    pub fn pods_mounting(&self, claim: &ObjectKey) -> impl Iterator<Item = &Pod> + use<'_> {
        self.pods_claiming(claim)
            .filter(|pod| !pod.spec.node_name.is_empty() && !pod.is_terminal())
    }

    /// The volumes that a node manages, or has a copy of.
    pub fn volumes_on(&self, node: &str) -> impl Iterator<Item = &PersistentVolume> + use<'_> {
        self.members(Group::VolumesOfNode(node.to_owned()))
    }

    /// The VolumeAttachments of a node.
    pub fn attachments_on(&self, node: &str) -> impl Iterator<Item = Attachment<'_>> + use<'_> {
        self.attachments(Group::AttachmentsOfNode(node.to_owned()))
    }

    /// The VolumeAttachments that skep manages for the volume with this unique name.
    pub fn attachments_of(&self, volume: &str) -> impl Iterator<Item = Attachment<'_>> + use<'_> {
        self.attachments(Group::AttachmentsOfVolume(volume.to_owned()))
    }

    /// The volumes that a claim may bind, among them new ones that a provisioner has created for a certain claim.
    pub fn unclaimed_volumes(&self) -> impl Iterator<Item = &PersistentVolume> {
        self.members(Group::UnclaimedVolumes)
    }

    /// The claims whose phase is not Bound.
    pub fn unbound_claims(&self) -> impl Iterator<Item = &PersistentVolumeClaim> {
        self.members(Group::UnboundClaims)
    }

    /// The unbound claims whose data source has this namespace and name.
    pub fn claims_copying(
        &self,
        source: &ObjectKey,
    ) -> impl Iterator<Item = &PersistentVolumeClaim> + use<'_> {
        self.members(Group::UnboundCopiesOf(source.clone()))
    }

    /// The volume of a claim: each names the other.
    pub fn volume_of(&self, claim: &PersistentVolumeClaim) -> Option<&PersistentVolume> {
        let volume = self.get::<PersistentVolume>(&ObjectKey::cluster(&claim.spec.volume_name));
        volume.filter(|volume| volume.belongs_to(&claim.metadata))
    }

    fn members<K: Resource>(&self, group: Group) -> impl Iterator<Item = &K> {
        self.keys(group).filter_map(|key| self.get(key))
    }

    fn attachments(&self, group: Group) -> impl Iterator<Item = Attachment<'_>> {
        self.keys(group)
            .filter_map(|key| Attachment::of(self.object(Kind::VolumeAttachment, key)?))
    }

    fn keys(&self, group: Group) -> impl Iterator<Item = &ObjectKey> {
        let rows = self.indexes.storage.0.range((group.clone(), Arc::default())..);
        rows.take_while(move |(of, _)| *of == group)
            .map(|(_, key)| &**key)
    }
}
