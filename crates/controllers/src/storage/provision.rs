//! New volumes: whether a class can provision one for a claim, on which nodes, and the object for it.

use skep_admission::plugins::claim::class_of;
use skep_api::{
    CsiVolumeSource, Kind, Node, ObjectKey, PersistentVolume, PersistentVolumeClaim, PersistentVolumeSpec,
    ReclaimPolicy, STORAGE, StorageClass, StorageDriver, VolumeDataSource, VolumeMode, VolumeReplication,
    VolumeSnapshot, format::NODE_DATA_SINCE, stack::DOCKER_VOLUME, well_known,
};
use skep_state::State;

use super::{
    csi, disk_space,
    new_volume::{managed, pinned},
    snapshot_volume,
};

const LACKS_DRBD: &str = "lacks DRBD 8.4: install drbd-utils, and a kernel with the module drbd";

/// A claim for which a volume can be provisioned.
pub(super) struct Provision<'a> {
    state: &'a State,
    claim: &'a PersistentVolumeClaim,
    class: &'a StorageClass,
    driver: StorageDriver,
    /// The volume to copy.
    source: Option<&'a PersistentVolume>,
}

impl<'a> Provision<'a> {
    /// # Errors
    /// Why nothing can be provisioned, for people.
    pub(super) fn of(state: &'a State, claim: &'a PersistentVolumeClaim) -> Result<Self, String> {
        if claim.spec.selector.is_some() {
            return Err("nothing is provisioned for a claim with a selector".to_owned());
        }
        let class = class_of(state, claim).ok_or_else(|| no_class(state, claim))?;
        let name = &class.metadata.name;
        let driver = class
            .driver()
            .ok_or_else(|| format!("class {name} provisions no volumes: create one"))?;
        if claim.spec.volume_mode == VolumeMode::Block {
            return Err(format!(
                "class {name} provisions no block devices: leave out volumeMode, or name another class"
            ));
        }
        let source = source(state, claim)?;
        let is_too_early = is_from_backup(claim) && state.format() < NODE_DATA_SINCE;
        if driver == StorageDriver::Docker && (source.is_some() || is_too_early) {
            return Err(format!(
                "the Docker volumes of class {name} cannot start from a copy: name another class"
            ));
        }
        if driver == StorageDriver::Replicated {
            check_replicable(state, class)?;
        }
        Ok(Self {
            state,
            claim,
            class,
            driver,
            source,
        })
    }

    /// # Errors
    /// Why the volume cannot be on this node, for people.
    pub(super) fn check(&self, node: &Node) -> Result<(), String> {
        let name = &node.metadata.name;
        if let Some(home) = self
            .source
            .and_then(PersistentVolume::home)
            .filter(|home| home != name)
        {
            return Err(format!("its dataSource is on node {home}"));
        }
        check_topology(self.class, node)?;
        // An older agent would create the volume empty, and report it as ready.
        if self.driver == StorageDriver::Docker
            && is_from_backup(self.claim)
            && !node.supports_format(NODE_DATA_SINCE)
        {
            return Err(format!(
                "the agent of node {name} cannot fill Docker volumes: upgrade it"
            ));
        }
        if self.driver == StorageDriver::Replicated && !node.has_driver(self.driver) {
            return Err(format!("node {name} {LACKS_DRBD}"));
        }
        disk_space::check(
            self.state,
            node,
            (self.driver, &self.class.parameters),
            self.claim.spec.size(),
        )
    }

    /// True if the volume takes its whole size from the node's disk at once.
    pub(super) fn reserves_capacity(&self) -> bool {
        self.driver.is_image(&self.class.parameters)
    }

    /// The volume that this node is to provision.
    pub(super) fn volume(&self, node: &str) -> PersistentVolume {
        let claim = self.claim;
        let class = self.class;
        // A claim that has given up a volume must not find that one's directory again.
        let name = match claim.abandoned() {
            None => format!("pvc-{}", claim.metadata.uid),
            Some(_) => format!("pvc-{}-{}", claim.metadata.uid, claim.metadata.generation),
        };
        let given = class.metadata.annotations.get(DOCKER_VOLUME);
        let given = given.filter(|_| self.driver == StorageDriver::Docker);
        let is_replicated = self.driver == StorageDriver::Replicated;
        let is_pinned = self.driver.is_node_local(&class.parameters) && !is_replicated;
        let spec = PersistentVolumeSpec {
            capacity: [(STORAGE.to_owned(), claim.spec.size())].into(),
            access_modes: claim.spec.access_modes.clone(),
            persistent_volume_reclaim_policy: class.reclaim_policy.unwrap_or(ReclaimPolicy::Delete),
            storage_class_name: class.metadata.name.clone(),
            mount_options: class.mount_options.clone(),
            node_affinity: is_pinned.then(|| pinned(node)),
            csi: Some(CsiVolumeSource {
                driver: self.driver.name().to_owned(),
                volume_handle: given.unwrap_or(&name).clone(),
                volume_attributes: class.parameters.clone(),
                read_only: false,
                ..CsiVolumeSource::default()
            }),
            ..PersistentVolumeSpec::default()
        };
        let mut volume = managed(name, spec, node, self.source);
        volume.status.replication = is_replicated.then(|| Box::new(VolumeReplication::new(node)));
        if let Some(former) = claim
            .abandoned()
            .and_then(|name| self.state.get::<PersistentVolume>(&ObjectKey::cluster(name)))
            && former.belongs_to(&claim.metadata)
        {
            inherit(&mut volume, former);
        }
        if is_from_backup(claim) {
            volume
                .metadata
                .annotations
                .insert(well_known::FROM_BACKUP.to_owned(), "true".to_owned());
        }
        volume
    }
}

/// Hands what people have set on a claim's volume to its next one. The keys of skep and Kubernetes describe the old volume alone.
fn inherit(volume: &mut PersistentVolume, former: &PersistentVolume) {
    if former.spec.persistent_volume_reclaim_policy == ReclaimPolicy::Retain {
        volume.spec.persistent_volume_reclaim_policy = ReclaimPolicy::Retain;
    }
    let of_people = |(key, value): (&String, &String)| {
        let is_reserved = ["skep.io/", "kubernetes.io/"]
            .iter()
            .any(|domain| key.contains(domain));
        (!is_reserved || key.starts_with("app.kubernetes.io/")).then(|| (key.clone(), value.clone()))
    };
    volume
        .metadata
        .labels
        .extend(former.metadata.labels.iter().filter_map(of_people));
    volume
        .metadata
        .annotations
        .extend(former.metadata.annotations.iter().filter_map(of_people));
}

/// The second node need not be ready: a cluster of two nodes keeps working while one is down.
fn check_replicable(state: &State, class: &StorageClass) -> Result<(), String> {
    let name = &class.metadata.name;
    let since = VolumeReplication::SINCE;
    if state.format() < since {
        return Err(format!("class {name} needs all servers at format {since}"));
    }
    let allowed = || state.list::<Node>(None).filter(|node| class.allows(node));
    let has_drbd = |node: &&Node| node.has_driver(StorageDriver::Replicated);
    if allowed().filter(has_drbd).nth(1).is_some() {
        return Ok(());
    }
    Err(
        match allowed()
            .find(|node| !has_drbd(node))
            .filter(|_| allowed().nth(1).is_some())
        {
            Some(node) => format!(
                "class {name} needs two nodes, and node {} {LACKS_DRBD}",
                node.metadata.name
            ),
            None => {
                format!("class {name} needs two nodes: add one with `skep invite`, or name the class local")
            }
        },
    )
}

/// # Errors
/// If the class provisions no volumes for the node.
pub(super) fn check_topology(class: &StorageClass, node: &Node) -> Result<(), String> {
    if class.allows(node) {
        return Ok(());
    }
    Err(format!(
        "node {} is outside the allowedTopologies of class {}",
        node.metadata.name, class.metadata.name
    ))
}

/// True if the volume starts with data, which no existing volume has.
pub(super) fn is_populated(claim: &PersistentVolumeClaim) -> bool {
    is_from_backup(claim) || data_source(claim).is_some()
}

fn data_source(claim: &PersistentVolumeClaim) -> Option<&VolumeDataSource> {
    claim
        .spec
        .data_source
        .as_ref()
        .filter(|_| claim.abandoned().is_none())
}

pub(super) fn is_from_backup(claim: &PersistentVolumeClaim) -> bool {
    claim.metadata.annotations.contains_key(well_known::FROM_BACKUP)
}

fn no_class(state: &State, claim: &PersistentVolumeClaim) -> String {
    let names: Vec<&str> = state
        .list::<StorageClass>(None)
        .map(|class| class.metadata.name.as_str())
        .collect();
    let why = match claim.spec.storage_class_name.as_deref() {
        None => "there is no default storage class".to_owned(),
        Some("") => "its storageClassName is empty".to_owned(),
        Some(name) => format!("there is no storage class {name}"),
    };
    format!(
        "{why} (classes: {})",
        if names.is_empty() {
            "none".to_owned()
        } else {
            names.join(", ")
        }
    )
}

fn source<'a>(
    state: &'a State,
    claim: &PersistentVolumeClaim,
) -> Result<Option<&'a PersistentVolume>, String> {
    let Some(source) = data_source(claim) else {
        return Ok(None);
    };
    let name = &source.name;
    let key = ObjectKey::new(&claim.metadata.namespace, &source.name);
    let is =
        |kind: Kind| source.kind == kind.as_str() && ["", kind.group()].contains(&source.api_group.as_str());
    let volume = if is(Kind::VolumeSnapshot) {
        let found = state
            .get::<VolumeSnapshot>(&key)
            .filter(|found| !found.metadata.is_deleting());
        let found = found.ok_or_else(|| format!("there is no snapshot {name}"))?;
        if csi::snapshot::content_of(state, found).is_some_and(|content| !csi::snapshot::is_own(content)) {
            return Err(format!(
                "snapshot {name} is at a CSI driver: name a class of that driver"
            ));
        }
        let volume = snapshot_volume::volume_of(state, found).filter(|volume| volume.is_usable());
        volume.ok_or_else(|| format!("snapshot {name} is not ready"))?
    } else if is(Kind::PersistentVolumeClaim) {
        copyable(state, &key)?
    } else {
        return Err(format!(
            "skep copies only claims and snapshots: its dataSource {} {name} needs a populator that creates the volume",
            source.kind
        ));
    };
    if claim.spec.size() < volume.provided_size() {
        return Err(format!(
            "its dataSource {name} has {}: request at least that",
            volume.provided_size()
        ));
    }
    Ok(Some(volume))
}

/// The usable volume of a claim that is not being deleted.
pub(super) fn bound<'a>(state: &'a State, key: &ObjectKey) -> Result<&'a PersistentVolume, String> {
    let name = &key.name;
    let claim = state
        .get::<PersistentVolumeClaim>(key)
        .filter(|claim| !claim.metadata.is_deleting());
    let claim = claim.ok_or_else(|| format!("there is no claim {name}"))?;
    let volume = state.volume_of(claim).filter(|volume| volume.is_usable());
    volume.ok_or_else(|| format!("claim {name} is not bound"))
}

/// The volume of a claim, as the source of a clone or snapshot.
pub(super) fn copyable<'a>(state: &'a State, key: &ObjectKey) -> Result<&'a PersistentVolume, String> {
    let name = &key.name;
    let volume = bound(state, key)?;
    match (volume.driver(), volume.home()) {
        (Some((StorageDriver::Local | StorageDriver::Replicated, _)), Some(_)) => Ok(volume),
        _ => Err(format!(
            "claim {name} has no volume that skep.io/local provisioned: copy it with `skep volume backup` and `restore`"
        )),
    }
}
