//! Indexes of storage: pods by claim, volumes by node, attachments by node and volume, and the volumes and claims that are not bound.

use std::sync::Arc;

use imbl::OrdSet;
use skep_api::{
    ClaimPhase, Kind, Object, ObjectKey, PersistentVolume, PersistentVolumeClaim, Pod, Resource, VolumePhase,
    csi::Attachment,
};

use crate::State;

/// A group of objects of one kind.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Group {
    PodsOfClaim(ObjectKey),
    VolumesOfNode(String),
    AttachmentsOfNode(String),
    AttachmentsOfVolume(String),
    UnclaimedVolumes,
    UnboundClaims,
    UnboundCopiesOf(ObjectKey),
}

/// The members of each group. Derived from the objects.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Storage(OrdSet<(Group, Arc<ObjectKey>)>);

impl Storage {
    pub(crate) fn follow(&mut self, key: &Arc<ObjectKey>, before: Option<&Object>, after: Option<&Object>) {
        let old = groups_of(before);
        let new = groups_of(after);
        if old == new {
            return;
        }
        for group in old {
            self.0.remove(&(group, key.clone()));
        }
        self.0.extend(new.into_iter().map(|group| (group, key.clone())));
    }
}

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

fn groups_of(object: Option<&Object>) -> Vec<Group> {
    match object {
        Some(Object::Pod(pod)) => pod.claims().map(Group::PodsOfClaim).collect(),
        Some(Object::PersistentVolume(volume)) => {
            let nodes = volume.nodes().map(|node| Group::VolumesOfNode(node.to_owned()));
            let is_new = !matches!(volume.status.phase, VolumePhase::Bound | VolumePhase::Released);
            nodes
                .chain((volume.is_unclaimed() || is_new).then_some(Group::UnclaimedVolumes))
                .collect()
        }
        Some(Object::PersistentVolumeClaim(claim)) if claim.status.phase != ClaimPhase::Bound => {
            let source = claim
                .spec
                .data_source
                .iter()
                .map(|source| ObjectKey::new(&claim.metadata.namespace, &source.name));
            source
                .map(Group::UnboundCopiesOf)
                .chain([Group::UnboundClaims])
                .collect()
        }
        _ => object.and_then(Attachment::of).map_or_else(Vec::new, |one| {
            vec![
                Group::AttachmentsOfNode(one.node()),
                Group::AttachmentsOfVolume(one.unique_name().unwrap_or_default().to_owned()),
            ]
        }),
    }
}
