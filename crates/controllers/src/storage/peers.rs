//! The nodes that can hold the copies of a replicated volume.

use skep_api::{
    Node, ObjectKey, PersistentVolume, PersistentVolumeClaim, Pod, Resource, StorageClass, StorageDriver,
    VolumeCopy, VolumeReplication, well_known,
};
use skep_state::State;

use super::disk_space;

/// The best node for the second copy: one with the other volumes of the same pods, in another zone, and with few volumes.
pub(super) fn new_peer<'a>(
    state: &'a State,
    volume: &PersistentVolume,
    record: &VolumeReplication,
) -> Option<&'a Node> {
    let class = state.get::<StorageClass>(&ObjectKey::cluster(&volume.spec.storage_class_name));
    let zone = |node: &'a Node| node.metadata.labels.get(well_known::ZONE);
    let own_zone = node(state, &record.primary).and_then(zone);
    let claims = pods(state, volume).into_iter().flat_map(Pod::claims);
    let siblings: Vec<&VolumeCopy> = claims
        .filter_map(|key| {
            state
                .volume_of(state.get::<PersistentVolumeClaim>(&key)?)?
                .replication()
        })
        .flat_map(VolumeReplication::active)
        .collect();
    let candidates = state.list::<Node>(None).filter(|node| {
        node.serves_volumes()
            && node.has_driver(StorageDriver::Replicated)
            && record.active().all(|copy| copy.node != node.metadata.name)
            && class.is_none_or(|class| class.allows(node))
            && (record.copy(&node.metadata.name).is_some()
                || disk_space::check_volume(state, node, volume).is_ok())
    });
    candidates.min_by_key(|node| {
        let name = &node.metadata.name;
        (
            siblings.iter().all(|copy| copy.node != *name),
            node.spec.unschedulable || !node.spec.taints.is_empty(),
            zone(node) == own_zone,
            state.volumes_on(name).count(),
        )
    })
}

pub(super) fn pods<'a>(state: &'a State, volume: &PersistentVolume) -> Vec<&'a Pod> {
    let claim = volume
        .holder()
        .and_then(|(_, key)| state.get::<PersistentVolumeClaim>(&key));
    let claim = claim.filter(|claim| claim.spec.volume_name == volume.metadata.name);
    claim.map_or_else(Vec::new, |claim| state.pods_mounting(&claim.key()).collect())
}

pub(super) fn node<'a>(state: &'a State, name: &str) -> Option<&'a Node> {
    state.get(&ObjectKey::cluster(name))
}

pub(super) fn serves(state: &State, name: &str) -> bool {
    node(state, name).is_some_and(Node::serves_volumes)
}
