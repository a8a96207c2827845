//! The objects that the node's pods depend on, as received from the server.

use std::{
    collections::{BTreeMap, hash_map::DefaultHasher},
    hash::{Hash, Hasher},
    sync::{Arc, RwLock, RwLockReadGuard, RwLockWriteGuard},
};

use skep_api::{
    ConfigMap, HostDevice, Kind, Object, ObjectKey, PersistentVolume, PersistentVolumeClaim, Pod, Resource,
    Secret, Volume,
};
use skep_sys::RwLocked;

use crate::{documents::Unread, spec::Sources};

/// Config maps, secrets, claims, volumes, CSI drivers and attachments, and the inputs of image checks, by key.
#[derive(Debug, Default)]
pub struct Objects(RwLock<Tables>);

#[derive(Clone, Debug, Default)]
struct Tables {
    config_maps: BTreeMap<ObjectKey, Arc<ConfigMap>>,
    secrets: BTreeMap<ObjectKey, Arc<Secret>>,
    claims: BTreeMap<ObjectKey, Arc<PersistentVolumeClaim>>,
    volumes: BTreeMap<ObjectKey, Arc<PersistentVolume>>,
    csi: BTreeMap<(Kind, ObjectKey), Arc<Object>>,
    policy_inputs: Arc<PolicyInputs>,
}

/// The objects that decide whether and how a container may start: image policies, namespaces, scan reports, runtime classes and
/// host devices.
pub type PolicyInputs = BTreeMap<(Kind, ObjectKey), Arc<Object>>;

/// True for the kinds of [`PolicyInputs`].
pub(crate) fn is_policy_input(kind: Kind) -> bool {
    matches!(
        kind,
        Kind::ImagePolicy | Kind::Namespace | Kind::ScanReport | Kind::RuntimeClass | Kind::HostDevice
    )
}

const fn is_csi(kind: Kind) -> bool {
    matches!(kind, Kind::CSIDriver | Kind::VolumeAttachment)
}

impl Objects {
    /// False for kinds that are not stored here.
    pub fn put(&self, object: Object) -> bool {
        let key = object.key();
        match object {
            Object::ConfigMap(object) => drop(self.write().config_maps.insert(key, object.into())),
            Object::Secret(object) => drop(self.write().secrets.insert(key, object.into())),
            Object::PersistentVolumeClaim(object) => drop(self.write().claims.insert(key, object.into())),
            Object::PersistentVolume(object) => drop(self.write().volumes.insert(key, object.into())),
            _ if is_csi(object.kind()) => drop(self.write().csi.insert((object.kind(), key), object.into())),
            _ if is_policy_input(object.kind()) => {
                Arc::make_mut(&mut self.write().policy_inputs).insert((object.kind(), key), object.into());
            }
            _ => return false,
        }
        true
    }

    /// False for kinds that are not stored here.
    pub fn remove(&self, kind: &str, key: &ObjectKey) -> bool {
        match kind {
            "ConfigMap" => drop(self.write().config_maps.remove(key)),
            "Secret" => drop(self.write().secrets.remove(key)),
            "PersistentVolumeClaim" => drop(self.write().claims.remove(key)),
            "PersistentVolume" => drop(self.write().volumes.remove(key)),
            _ => match Kind::from_name(kind) {
                Some(kind) if is_csi(kind) => drop(self.write().csi.remove(&(kind, key.clone()))),
                Some(kind) if is_policy_input(kind) => {
                    drop(Arc::make_mut(&mut self.write().policy_inputs).remove(&(kind, key.clone())));
                }
                _ => return false,
            },
        }
        true
    }

    /// Clears the tables before a snapshot, except for objects in it that this version cannot decode.
    pub fn keep_only(&self, snapshot: &[Object], unread: &[Unread]) {
        let is_unread =
            |kind: &str, key: &ObjectKey| unread.iter().any(|named| named.kind == kind && named.key == *key);
        let mut tables = self.write();
        tables.config_maps.retain(|key, _| is_unread("ConfigMap", key));
        tables.secrets.retain(|key, _| is_unread("Secret", key));
        tables
            .claims
            .retain(|key, _| is_unread("PersistentVolumeClaim", key));
        tables.volumes.retain(|key, _| is_unread("PersistentVolume", key));
        // Replaced under the lock: a container must not start in a moment without policies, nor a volume get a driver's defaults.
        let csi = snapshot.iter().filter(|object| is_csi(object.kind()));
        tables.csi = csi
            .map(|object| ((object.kind(), object.key()), object.clone().into()))
            .collect();
        let inputs = Arc::make_mut(&mut tables.policy_inputs);
        inputs.retain(|(kind, key), _| is_unread(kind.as_str(), key));
        for object in snapshot.iter().filter(|object| is_policy_input(object.kind())) {
            inputs.insert((object.kind(), object.key()), object.clone().into());
        }
    }

    /// The objects that image policies are evaluated with.
    pub fn policy_inputs(&self) -> Arc<PolicyInputs> {
        Arc::clone(&self.read().policy_inputs)
    }

    /// The cluster's HostDevices, by name.
    pub fn host_devices(&self) -> Vec<HostDevice> {
        let inputs = self.policy_inputs();
        inputs
            .values()
            .filter_map(|object| HostDevice::from_object(object))
            .cloned()
            .collect()
    }

    /// A claim that is assigned to the node.
    pub fn claim(&self, key: &ObjectKey) -> Option<Arc<PersistentVolumeClaim>> {
        self.read().claims.get(key).cloned()
    }

    /// A volume that is assigned to the node.
    pub fn volume(&self, name: &str) -> Option<Arc<PersistentVolume>> {
        self.read().volumes.get(&ObjectKey::cluster(name)).cloned()
    }

    /// A CSIDriver or VolumeAttachment.
    pub fn csi(&self, kind: Kind, key: ObjectKey) -> Option<Arc<Object>> {
        self.read().csi.get(&(kind, key)).cloned()
    }

    /// All volumes that are assigned to the node.
    pub fn volumes(&self) -> Vec<Arc<PersistentVolume>> {
        self.read().volumes.values().cloned().collect()
    }

    /// A hash of the sources of the pod's volumes, which changes with them.
    pub fn sources_of(&self, pod: &Pod) -> u64 {
        let tables = self.read();
        let mut hasher = DefaultHasher::new();
        (&pod.metadata.labels, &pod.metadata.annotations).hash(&mut hasher);
        // The downward API has them, and a resize changes them.
        for container in pod.spec.lasting_containers() {
            let resources = &container.resources;
            for amount in resources.requests.values().chain(resources.limits.values()) {
                amount.millis().hash(&mut hasher);
            }
        }
        let mut add = |kind: u8, name: &str| {
            let key = ObjectKey::new(&pod.metadata.namespace, name);
            let revision = match kind {
                0 => tables.config_maps.get(&key).map(|object| &object.metadata),
                _ => tables.secrets.get(&key).map(|object| &object.metadata),
            };
            (
                kind,
                name,
                revision.map(|meta| (&meta.uid, &meta.resource_version)),
            )
                .hash(&mut hasher);
        };
        for volume in &pod.spec.volumes {
            add_volume(volume, &mut add);
        }
        hasher.finish()
    }

    fn read(&self) -> RwLockReadGuard<'_, Tables> {
        self.0.read_locked()
    }

    fn write(&self) -> RwLockWriteGuard<'_, Tables> {
        self.0.write_locked()
    }
}

fn add_volume(volume: &Volume, add: &mut impl FnMut(u8, &str)) {
    if let Some(source) = &volume.config_map {
        add(0, &source.name);
    }
    if let Some(source) = &volume.secret {
        add(1, &source.secret_name);
    }
    for projection in volume.projected.iter().flat_map(|projected| &projected.sources) {
        if let Some(source) = &projection.config_map {
            add(0, &source.name);
        }
        if let Some(source) = &projection.secret {
            add(1, &source.name);
        }
    }
}

impl Sources for Objects {
    fn config_map(&self, namespace: &str, name: &str) -> Option<Arc<ConfigMap>> {
        self.read()
            .config_maps
            .get(&ObjectKey::new(namespace, name))
            .cloned()
    }

    fn secret(&self, namespace: &str, name: &str) -> Option<Arc<Secret>> {
        self.read().secrets.get(&ObjectKey::new(namespace, name)).cloned()
    }
}
