//! Chooses the volume of an unbound claim: the smallest existing one that matches, or else a new one.

use std::cell::OnceCell;

use skep_admission::{
    plugins::claim::class_of,
    well_known::{CLAIM_PROTECTION, VOLUME_PROTECTION},
};
use skep_api::{
    AccessMode, ClaimPhase, Kind, LabelSelector, Node, ObjectKey, ObjectMeta, PersistentVolume,
    PersistentVolumeClaim, Resource, StorageClass, VolumeBindingMode, VolumeData, hash::fnv, well_known,
};
use skep_state::{Change, State};

use super::{
    csi, external,
    provision::{Provision, check_topology, is_from_backup, is_populated},
    transaction, with_finalizer,
};
use crate::event_note::reference;

/// Annotation of a bound claim, without which kube-scheduler places none of its pods.
pub(super) const BIND_COMPLETED: &str = "pv.kubernetes.io/bind-completed";

/// Annotation of a claim or volume that has not named its partner itself.
const BOUND_BY_CONTROLLER: &str = "pv.kubernetes.io/bound-by-controller";

/// The volumes that an unbound claim could get.
pub(super) struct Candidates<'a> {
    state: &'a State,
    pub(super) claim: &'a PersistentVolumeClaim,
    /// Best first.
    existing: Vec<&'a PersistentVolume>,
    provision: Result<Provision<'a>, String>,
    /// See [`csi::placement::with_capacity_left`].
    with_capacity_left: OnceCell<Option<Vec<LabelSelector>>>,
}

impl<'a> Candidates<'a> {
    pub(super) fn of(state: &'a State, claim: &'a PersistentVolumeClaim) -> Self {
        let (existing, provision) = if claim.spec.volume_name.is_empty() {
            let offered = offered(state, claim);
            let largest = offered.iter().max_by_key(|volume| volume.size());
            let closest = largest.and_then(|volume| mismatch(volume, claim));
            let provision = Provision::of(state, claim).map_err(|why| match closest {
                Some(closest) => format!("no volume matches ({closest}), and {why}"),
                None => why,
            });
            (
                offered
                    .into_iter()
                    .filter(|volume| mismatch(volume, claim).is_none())
                    .collect(),
                provision,
            )
        } else {
            match named(state, claim) {
                Ok(volume) => (vec![volume], Err("it names a volume".to_owned())),
                Err(why) => (Vec::new(), Err(why)),
            }
        };
        Self {
            state,
            claim,
            existing,
            provision,
            with_capacity_left: OnceCell::new(),
        }
    }

    /// True if other claims may be offered the same volumes, or the same room on a disk.
    pub(super) fn competes(&self) -> bool {
        !self.existing.is_empty() || self.provision.as_ref().is_ok_and(Provision::reserves_capacity)
    }

    /// The claim's class, if no volume matches and the class has an external provisioner, which knows nothing of backups.
    pub(super) fn external(&self) -> Option<&'a StorageClass> {
        let is_wanted =
            self.existing.is_empty() && self.claim.spec.volume_name.is_empty() && !is_from_backup(self.claim);
        class_of(self.state, self.claim).filter(|class| is_wanted && external::provisions(class))
    }

    /// True if a restore brings the volume, which an external provisioner has made for another claim.
    pub(super) fn awaits_restore(&self) -> bool {
        self.existing.is_empty()
            && is_from_backup(self.claim)
            && class_of(self.state, self.claim).is_some_and(external::provisions)
    }

    /// True if the choice depends on where the first pod is scheduled.
    pub(super) fn waits_for_pod(&self) -> bool {
        let mode = class_of(self.state, self.claim).and_then(|class| class.volume_binding_mode);
        let is_reserved = self
            .existing
            .first()
            .is_some_and(|volume| volume.spec.claim_ref.is_some());
        mode == Some(VolumeBindingMode::WaitForFirstConsumer)
            && self.claim.spec.volume_name.is_empty()
            && !is_reserved
            && (!is_populated(self.claim) || self.external().is_some())
            && self.selected_node().is_none()
    }

    /// The ready node that the claim asks for, or that a pod of it has without the scheduler.
    pub(super) fn selected_node(&self) -> Option<&'a Node> {
        let pods = self
            .state
            .pods_mounting(&self.claim.key())
            .map(|pod| &pod.spec.node_name);
        let requested = self.claim.metadata.annotations.get(well_known::SELECTED_NODE);
        requested
            .into_iter()
            .chain(pods)
            .filter_map(|name| self.state.get::<Node>(&ObjectKey::cluster(name)))
            .find(|node| node.serves_volumes())
    }

    /// The best existing volume that the node reaches, apart from those `taken`; `None` if a new one is provisioned there.
    pub(super) fn check(
        &self,
        node: &Node,
        taken: &[&PersistentVolume],
    ) -> Result<Option<&'a PersistentVolume>, String> {
        if let Some(class) = self.external() {
            return check_topology(class, node)
                .and_then(|()| self.check_capacity(class, node))
                .map(|()| None);
        }
        let is_free = |volume: &PersistentVolume| {
            taken
                .iter()
                .all(|other| other.metadata.uid != volume.metadata.uid)
        };
        let found = self
            .existing
            .iter()
            .find(|volume| is_free(volume) && volume.is_reachable_from(node));
        match (found, &self.provision) {
            (Some(volume), _) => Ok(Some(volume)),
            (None, Ok(provision)) => provision.check(node).map(|()| None),
            (None, Err(_)) if !self.existing.is_empty() => Err(format!(
                "node {} has no available volume for it",
                node.metadata.name
            )),
            (None, Err(why)) => Err(why.clone()),
        }
    }

    /// Binds the claim to a volume that the node reaches, and adds an existing one to `taken`.
    pub(super) fn bind_on(
        &self,
        node: &Node,
        taken: &mut Vec<&'a PersistentVolume>,
    ) -> Result<Change, String> {
        if let Some(volume) = self.check(node, taken)? {
            taken.push(volume);
            return Ok(self.bind(volume));
        }
        let provision = self.provision.as_ref().map_err(Clone::clone)?;
        Ok(self.bind(&provision.volume(&node.metadata.name)))
    }

    /// Binds the claim regardless of pods. A new volume goes to the node that has the fewest.
    pub(super) fn bind_anywhere(&self) -> Result<Change, String> {
        if let Some(volume) = self.existing.first() {
            return Ok(self.bind(volume));
        }
        let best = self.nodes()?.min_by_key(|node| {
            (
                node.spec.unschedulable,
                self.state.volumes_on(&node.metadata.name).count(),
            )
        });
        self.bind_on(best.expect("there is a node, or an error"), &mut Vec::new())
    }

    /// The ready nodes on which the claim can have a volume: at least one.
    pub(super) fn nodes(&self) -> Result<impl Iterator<Item = &'a Node>, String> {
        let ready = || self.state.list::<Node>(None).filter(|node| node.serves_volumes());
        let mut feasible = ready().filter(|node| self.check(node, &[]).is_ok()).peekable();
        if feasible.peek().is_some() {
            return Ok(feasible);
        }
        let largest = ready().max_by_key(|node| node.status.capacity.get("ephemeral-storage"));
        let why = largest.and_then(|node| self.check(node, &[]).err());
        Err(why.unwrap_or_else(|| "no node with storage drivers is ready".to_owned()))
    }

    fn check_capacity(&self, class: &StorageClass, node: &Node) -> Result<(), String> {
        let size = self.claim.spec.size();
        let selectors = self
            .with_capacity_left
            .get_or_init(|| csi::placement::with_capacity_left(self.state, class, size));
        if selectors
            .as_ref()
            .is_none_or(|all| all.iter().any(|one| one.matches(&node.metadata.labels)))
        {
            return Ok(());
        }
        Err(format!(
            "node(s) did not have enough free storage: the driver of class {} reports less than {size} free for node {}",
            class.metadata.name, node.metadata.name
        ))
    }

    /// Both sides change together or not at all, so that no volume is bound twice.
    fn bind(&self, volume: &PersistentVolume) -> Change {
        let mut volume = with_finalizer(volume, VOLUME_PROTECTION);
        if volume.spec.claim_ref.is_none() && !volume.metadata.uid.is_empty() {
            mark(&mut volume.metadata, BOUND_BY_CONTROLLER);
        }
        volume.spec.claim_ref = Some(reference(Kind::PersistentVolumeClaim, &self.claim.metadata));
        let mut claim = with_finalizer(self.claim, CLAIM_PROTECTION);
        mark(&mut claim.metadata, BIND_COMPLETED);
        if claim.spec.volume_name.is_empty() {
            mark(&mut claim.metadata, BOUND_BY_CONTROLLER);
        }
        claim.spec.volume_name.clone_from(&volume.metadata.name);
        claim
            .spec
            .storage_class_name
            .get_or_insert_with(|| volume.spec.storage_class_name.clone());
        let volume = if volume.metadata.uid.is_empty() {
            Change::create(volume)
        } else {
            Change::update(volume)
        };
        transaction([volume, Change::update(claim)])
    }
}

pub(super) fn mark(meta: &mut ObjectMeta, annotation: &str) {
    meta.annotations.insert(annotation.to_owned(), "yes".to_owned());
}

/// The volumes that are reserved for the claim, then those of its class by size.
fn offered<'a>(state: &'a State, claim: &PersistentVolumeClaim) -> Vec<&'a PersistentVolume> {
    let class = class_of(state, claim).map_or(claim.spec.class(), |class| &class.metadata.name);
    let open = state.unclaimed_volumes().filter(|volume| {
        external::is_made_for(volume, claim) || !is_populated(claim) && is_open(volume, claim)
    });
    let mut volumes: Vec<_> = open
        .filter(|volume| volume.spec.claim_ref.is_some() || volume.spec.storage_class_name == class)
        .collect();
    // Claims that are reconciled together prefer different volumes of one size; otherwise only one would be bound in each pass.
    let lot =
        |volume: &PersistentVolume| fnv(&[volume.metadata.uid.as_bytes(), claim.metadata.uid.as_bytes()]);
    volumes.sort_by_cached_key(|volume| (volume.spec.claim_ref.is_none(), volume.size(), lot(volume)));
    volumes
}

fn is_open(volume: &PersistentVolume, claim: &PersistentVolumeClaim) -> bool {
    volume.is_unclaimed()
        && !volume.metadata.is_deleting()
        && !matches!(volume.status.data, VolumeData::Erasing | VolumeData::Erased)
        && volume
            .holder()
            .is_none_or(|holder| holder == (Kind::PersistentVolumeClaim, claim.key()))
}

/// The volume that the claim asks for by name.
fn named<'a>(state: &'a State, claim: &PersistentVolumeClaim) -> Result<&'a PersistentVolume, String> {
    let name = &claim.spec.volume_name;
    let Some(volume) = state.get::<PersistentVolume>(&ObjectKey::cluster(name)) else {
        return Err(match claim.status.phase {
            ClaimPhase::Pending => format!("there is no volume {name}"),
            _ => format!(
                "the object of its volume {name} was removed, and the data was left alone: create it again"
            ),
        });
    };
    if !is_open(volume, claim) {
        return Err(format!(
            "volume {name} is not available: see `skep describe pv {name}`"
        ));
    }
    let class = &volume.spec.storage_class_name;
    if claim
        .spec
        .storage_class_name
        .as_ref()
        .is_some_and(|wanted| wanted != class)
    {
        return Err(format!("volume {name} has the storageClassName \"{class}\""));
    }
    mismatch(volume, claim).map_or(Ok(volume), Err)
}

/// The first requirement of the claim that the volume does not meet.
fn mismatch(volume: &PersistentVolume, claim: &PersistentVolumeClaim) -> Option<String> {
    let name = &volume.metadata.name;
    let spec = &claim.spec;
    let modes = &volume.spec.access_modes;
    if volume.size() < spec.size() {
        return Some(format!(
            "volume {name} has {} of the {} requested",
            volume.size(),
            spec.size()
        ));
    }
    if !spec.access_modes.iter().all(|mode| modes.contains(mode)) {
        return Some(format!(
            "volume {name} has only the access modes {}",
            AccessMode::abbreviate(modes)
        ));
    }
    if volume.spec.volume_mode != spec.volume_mode {
        return Some(format!(
            "volume {name} has the volumeMode {:?}",
            volume.spec.volume_mode
        ));
    }
    if differs_in_attributes(volume, claim) {
        return Some(format!("volume {name} has another volumeAttributesClassName"));
    }
    let selector = spec
        .selector
        .as_ref()
        .filter(|selector| !selector.matches(&volume.metadata.labels))?;
    Some(format!("volume {name} lacks the labels {selector}"))
}

/// True if the volume's attributes class keeps the claim from binding it. A volume that is reserved for the claim is modified afterwards.
fn differs_in_attributes(volume: &PersistentVolume, claim: &PersistentVolumeClaim) -> bool {
    let is_reserved = volume.spec.claim_ref.is_some() || !claim.spec.volume_name.is_empty();
    volume.external().is_some()
        && !is_reserved
        && volume.spec.volume_attributes_class_name.as_deref() != claim.spec.attributes_class()
}
