//! Which nodes have a pod's CSI drivers, with room for its volumes.

use std::collections::{BTreeMap, BTreeSet};

use skep_admission::plugins::claim::class_of;
use skep_api::{
    Kind, LabelSelector, Node, Object, ObjectKey, PersistentVolumeClaim, Pod, Quantity, Resource,
    StorageClass,
    csi::{self, ListedDriver},
};
use skep_state::State;

use super::driver_spec;

/// The drivers of a pod, each with the claims that it serves.
pub(in crate::storage) struct Drivers(BTreeMap<String, BTreeSet<ObjectKey>>);

impl Drivers {
    pub(in crate::storage) fn of(state: &State, pod: &Pod) -> Self {
        let inline = pod
            .spec
            .volumes
            .iter()
            .filter_map(|volume| pod.inline_source(volume));
        let mut drivers = BTreeMap::from_iter(inline.map(|source| (source.driver, BTreeSet::new())));
        for key in pod.claims() {
            if let Some(driver) = driver_of(state, &key) {
                drivers.entry(driver.to_owned()).or_default().insert(key);
            }
        }
        Self(drivers)
    }

    /// # Errors
    /// Why the pod cannot run on the node, for people.
    pub(in crate::storage) fn check(&self, state: &State, node: &Node) -> Result<(), String> {
        let name = &node.metadata.name;
        for (driver, claims) in &self.0 {
            let listed = listed(state, node, driver).ok_or_else(|| {
                format!(
                    "the CSI driver {driver} has not registered on node {name}: run its node plugin there"
                )
            })?;
            let Some(max) = listed.volumes_max() else { continue };
            let others = state
                .pods_on(name)
                .filter(|pod| !pod.is_terminal())
                .flat_map(Pod::claims);
            let present = BTreeSet::from_iter(others.filter(|key| driver_of(state, key) == Some(driver)));
            if !claims.is_subset(&present) && claims.union(&present).count() > max {
                return Err(format!(
                    "node(s) exceed max volume count: the CSI driver {driver} takes at most {max} volumes on node {name}"
                ));
            }
        }
        Ok(())
    }

    /// The drivers that limit the volumes of a node: their pods are placed one after the other.
    pub(in crate::storage) fn limited(&self, state: &State, nodes: &[&Node]) -> Vec<ObjectKey> {
        let has_limit = |node: &Node, driver: &str| {
            listed(state, node, driver).is_some_and(|one| one.volumes_max().is_some())
        };
        let drivers = self
            .0
            .keys()
            .filter(|driver| nodes.iter().any(|node| has_limit(node, driver)));
        drivers.map(ObjectKey::cluster).collect()
    }
}

/// The driver of a claim's volume, or that which is to provision one. Only a CSIDriver tells a driver from another provisioner.
pub(in crate::storage) fn driver_of<'a>(state: &'a State, key: &ObjectKey) -> Option<&'a str> {
    let claim = state.get::<PersistentVolumeClaim>(key)?;
    if let Some(volume) = state.volume_of(claim) {
        return volume.external_driver();
    }
    let provisioner = class_of(state, claim)?.served_by();
    state.object(Kind::CSIDriver, &ObjectKey::cluster(provisioner))?;
    Some(provisioner)
}

/// The selectors of the nodes that reach enough free space for a new volume; `None` if the driver publishes none.
pub(in crate::storage) fn with_capacity_left(
    state: &State,
    class: &StorageClass,
    size: Quantity,
) -> Option<Vec<LabelSelector>> {
    let fits = |capacity: &Object| {
        let amount = |field| csi::part::<Option<Quantity>>(capacity, field);
        csi::part::<String>(capacity, "storageClassName") == class.metadata.name
            && amount("maximumVolumeSize").or_else(|| amount("capacity")) >= Some(size)
    };
    let enough = state
        .objects(Kind::CSIStorageCapacity, None)
        .filter(|one| fits(one));
    driver_spec(state, &class.provisioner)
        .storage_capacity
        .then(|| enough.filter_map(|one| csi::part(one, "nodeTopology")).collect())
}

fn listed(state: &State, node: &Node, driver: &str) -> Option<ListedDriver> {
    let drivers = ListedDriver::all(state.object(Kind::CSINode, &node.key())?);
    drivers.into_iter().find(|one| one.name == driver)
}
