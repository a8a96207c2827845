//! Indexes of storage: pods by claim, volumes by node, attachments by node and volume, and the volumes and claims that are not bound.

mod queries;

use std::sync::Arc;

use imbl::OrdSet;
use skep_api::{ClaimPhase, Object, ObjectKey, VolumePhase, csi::Attachment};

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
