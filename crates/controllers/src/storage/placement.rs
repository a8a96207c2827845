//! The nodes that a pod's volumes leave to the scheduler. The scheduler knows nothing of volumes: it is given a copy of the pod
//! whose node affinity is narrowed to these nodes.

use std::{borrow::Cow, collections::BTreeSet};

use skep_admission::owners::is_garbage;
use skep_api::{
    AccessMode, Kind, Node, NodeSelector, ObjectKey, PersistentVolume, PersistentVolumeClaim, Pod,
    PreemptionPolicy, Resource, Volume, VolumeMode,
    marks::{STACK, STAYS_WITH},
};
use skep_state::{Change, State};

use super::{
    binding::Candidates,
    copies,
    csi::placement::{Drivers, driver_of},
    external, transaction,
};
use crate::{node::out_of_service, pods::controlled_by};

/// Where a pod's volumes allow it to run.
pub(crate) struct Restriction<'a> {
    /// The pod as the scheduler is to see it.
    pub(crate) pod: Cow<'a, Pod>,
    /// Why some nodes are left out, for people.
    pub(crate) reasons: Vec<String>,
    /// Claims, classes and CSI drivers for which the placement of this pod changes what is possible for the next one.
    pub(crate) contended: BTreeSet<ObjectKey>,
    /// Pods of lower priority that use its `ReadWriteOncePod` claims. They are preempted once a node has room for the pod.
    pub(crate) holders: Vec<&'a Pod>,
    unbound: Vec<Candidates<'a>>,
    /// `None` for all nodes.
    nodes: Option<Vec<&'a Node>>,
    state: &'a State,
}

impl<'a> Restriction<'a> {
    /// # Errors
    /// Why the pod can run nowhere for now, for people.
    pub(crate) fn of(state: &'a State, pod: &'a Pod) -> Result<Self, String> {
        // On a node, it would hold resources for ever.
        if !pod.spec.resource_claims.is_empty()
            && let Some(obstacle) = pod.spec.obstacle()
        {
            return Err(obstacle);
        }
        let mut found = Self {
            pod: Cow::Borrowed(pod),
            reasons: Vec::new(),
            contended: BTreeSet::new(),
            holders: Vec::new(),
            unbound: Vec::new(),
            nodes: None,
            state,
        };
        if !pod.needs_storage_drivers() {
            return Ok(found);
        }
        let mut seen = BTreeSet::new();
        for volume in &pod.spec.volumes {
            if let Some(key) = pod.claim_of(volume).filter(|key| seen.insert(key.clone())) {
                found
                    .add(volume, &key)
                    .map_err(|why| format!("claim {}: {why}", key.name))?;
            }
        }
        found.keep(|node| match node.status.storage_drivers[..] {
            [] => Err(format!(
                "the agent of node {} has no storage drivers: upgrade it",
                node.metadata.name
            )),
            _ => Ok(()),
        });
        let drivers = Drivers::of(state, pod);
        found.keep(|node| drivers.check(state, node));
        found
            .contended
            .extend(drivers.limited(state, found.nodes.as_deref().unwrap_or_default()));
        let unbound = std::mem::take(&mut found.unbound);
        found.keep(|node| can_bind(&unbound, node));
        Self { unbound, ..found }.narrowed()
    }

    /// True if the pod needs one of the `contended` claims, or a volume of one of those classes or drivers. Examines no node.
    pub(crate) fn contends(state: &State, pod: &Pod, contended: &BTreeSet<ObjectKey>) -> bool {
        let needs_class = |claim: &PersistentVolumeClaim| {
            claim.spec.volume_name.is_empty() && contended.contains(&ObjectKey::cluster(claim.spec.class()))
        };
        let needs_driver = |key: &ObjectKey| {
            driver_of(state, key).is_some_and(|name| contended.contains(&ObjectKey::cluster(name)))
        };
        pod.claims().any(|key| {
            contended.contains(&key) || state.get(&key).is_some_and(needs_class) || needs_driver(&key)
        })
    }

    /// True if the pod is bound only after the holders have ended, or an external provisioner has created a volume for the chosen node.
    pub(crate) fn delays_binding(&self) -> bool {
        !self.holders.is_empty() || self.unbound.iter().any(|claim| claim.external().is_some())
    }

    /// Asks the external provisioners for volumes that the node reaches.
    pub(crate) fn requests(&self, node: &str) -> Vec<Change> {
        let request = |one: &Candidates<'a>| external::request(one.claim, one.external()?, Some(node));
        self.unbound.iter().filter_map(request).collect()
    }

    /// Joins the pod's binding with those of the claims that have waited for its node: alone, it could strand the pod there.
    pub(crate) fn with_claims(&self, node: &str, binding: Change) -> Change {
        if self.unbound.is_empty() {
            return binding;
        }
        let mut taken = Vec::new();
        let bind = |claim: &Candidates<'a>| {
            claim
                .bind_on(self.state.get(&ObjectKey::cluster(node))?, &mut taken)
                .ok()
        };
        transaction(self.unbound.iter().filter_map(bind).chain([binding]))
    }

    fn add(&mut self, source: &Volume, key: &ObjectKey) -> Result<(), String> {
        let state = self.state;
        let claim = state
            .get::<PersistentVolumeClaim>(key)
            .ok_or("it does not exist")?;
        if claim.metadata.is_deleting() || is_garbage(state, &claim.metadata) {
            return Err("it is being deleted".to_owned());
        }
        if source.ephemeral.is_some() && !controlled_by(&claim.metadata, &self.pod.metadata.uid) {
            return Err(
                "it was not created for this pod's ephemeral volume: rename one of the two".to_owned(),
            );
        }
        if let Some(volume) = state.volume_of(claim) {
            self.add_volume(claim, volume)?;
            return self.add_access_modes(claim, volume);
        }
        let candidates = Candidates::of(state, claim);
        if !candidates.waits_for_pod() {
            return Err(claim.waits_for().unwrap_or("it is not bound yet").to_owned());
        }
        self.contended.insert(key.clone());
        self.contended.extend(
            candidates
                .competes()
                .then(|| ObjectKey::cluster(claim.spec.class())),
        );
        self.unbound.push(candidates);
        Ok(())
    }

    fn add_volume(&mut self, claim: &PersistentVolumeClaim, volume: &PersistentVolume) -> Result<(), String> {
        if let Some(why) = stranded(self.state, claim, volume) {
            return Err(why);
        }
        if let Some(what) = unmountable(volume) {
            return Err(format!(
                "no node of skep can mount its volume {}, which {what}",
                volume.metadata.name
            ));
        }
        let name = &claim.metadata.name;
        if let Some(record) = volume.replication() {
            let nodes = copies::nodes(self.state, record);
            let why = format!("claim {name} has a current copy on node {}", nodes.join(" and "));
            self.only(&nodes, why);
        } else if let Some(home) = volume.home() {
            let pod = &self.pod.metadata;
            let why = match pod
                .labels
                .get(STACK)
                .filter(|_| pod.annotations.contains_key(STAYS_WITH))
            {
                Some(stack) => format!(
                    "its data is on node {home}: `skep stack move {stack} --node NAME` takes it elsewhere"
                ),
                None => format!("the data of claim {name} is on node {home}"),
            };
            self.only(&[home], why);
        } else if volume.spec.node_affinity.is_some() {
            let why = || {
                format!(
                    "volume {} of claim {name} has a node affinity",
                    volume.metadata.name
                )
            };
            self.keep(|node| volume.is_reachable_from(node).then_some(()).ok_or_else(why));
        }
        Ok(())
    }

    fn add_access_modes(
        &mut self,
        claim: &PersistentVolumeClaim,
        volume: &PersistentVolume,
    ) -> Result<(), String> {
        let one_pod = claim.spec.access_modes == [AccessMode::ReadWriteOncePod];
        let one_node = volume.replication().is_some()
            || volume.spec.access_modes == [AccessMode::ReadWriteOnce] && volume.home().is_none();
        if !one_pod && !one_node {
            return Ok(());
        }
        let Some(other) = self.state.pods_mounting(&claim.key()).next() else {
            self.contended.insert(claim.key());
            return Ok(());
        };
        let preempts = one_pod && self.add_holders(&claim.key());
        let node = &other.spec.node_name;
        let other = &other.metadata.name;
        let remedy = volume
            .external()
            .map_or_default(|_| out_of_service::remedy(self.state, node));
        if one_pod {
            let why = format!("pod {other} uses it, and it is ReadWriteOncePod{remedy}");
            if !preempts {
                return Err(why);
            }
            self.reasons.push(format!("claim {}: {why}", claim.metadata.name));
            return Ok(());
        }
        self.only(
            &[node],
            format!(
                "claim {} is ReadWriteOnce, and pod {other} uses it on node {node}{remedy}",
                claim.metadata.name
            ),
        );
        Ok(())
    }

    /// Adds the pods that use the claim to the holders; false if the pod may not preempt all of them.
    fn add_holders(&mut self, claim: &ObjectKey) -> bool {
        let state = self.state;
        let spec = &self.pod.spec;
        let is_lower = |other: &Pod| other.spec.effective_priority() < spec.effective_priority();
        if spec.preemption_policy == Some(PreemptionPolicy::Never)
            || !state.pods_mounting(claim).all(is_lower)
        {
            return false;
        }
        for other in state.pods_mounting(claim) {
            if self
                .holders
                .iter()
                .all(|known| known.metadata.uid != other.metadata.uid)
            {
                self.holders.push(other);
            }
        }
        self.contended.insert(claim.clone());
        true
    }

    /// Leaves these nodes, without looking at the others.
    fn only(&mut self, names: &[&str], why: String) {
        let nodes = names
            .iter()
            .filter_map(|name| self.state.get::<Node>(&ObjectKey::cluster(*name)));
        self.nodes
            .get_or_insert_with(|| nodes.collect())
            .retain(|node| names.contains(&node.metadata.name.as_str()));
        if !self.reasons.contains(&why) {
            self.reasons.push(why);
        }
    }

    /// Leaves the nodes that pass; the first failure is the reason.
    fn keep(&mut self, check: impl Fn(&Node) -> Result<(), String>) {
        let mut first = None;
        let nodes = self.nodes.get_or_insert_with(|| self.state.list(None).collect());
        nodes.retain(|node| {
            check(node)
                .map_err(|why| first = first.take().or(Some(why)))
                .is_ok()
        });
        self.reasons.extend(first);
    }

    fn narrowed(mut self) -> Result<Self, String> {
        let names: Vec<String> = self
            .nodes
            .iter()
            .flatten()
            .map(|node| node.metadata.name.clone())
            .collect();
        if names.len() == self.state.count(Kind::Node) {
            return Ok(self);
        }
        if names.is_empty() {
            return Err(self.reasons.join("; "));
        }
        let affinity = self.pod.to_mut().spec.affinity.get_or_insert_default();
        match &mut affinity
            .node_affinity
            .get_or_insert_default()
            .required_during_scheduling_ignored_during_execution
        {
            Some(required) => required.narrow(names),
            unset => *unset = Some(NodeSelector::of_names(names)),
        }
        Ok(self)
    }
}

/// Describes a volume that only other software could attach.
fn unmountable(volume: &PersistentVolume) -> Option<String> {
    let spec = &volume.spec;
    if volume.external().is_some() {
        return None;
    }
    if spec.volume_mode == VolumeMode::Block && spec.local.is_none() {
        return Some("is a block device without the source local or a CSI driver".to_owned());
    }
    Some(format!("needs the driver {}", spec.foreign.name()?))
}

/// Checks that each claim gets a volume of its own on the node.
fn can_bind(unbound: &[Candidates<'_>], node: &Node) -> Result<(), String> {
    let mut taken = Vec::new();
    for candidates in unbound {
        let found = candidates.check(node, &taken);
        taken.extend(found.map_err(|why| format!("claim {}: {why}", candidates.claim.metadata.name))?);
    }
    Ok(())
}

/// A message with the remedies, if the only node that has the data is not ready or gone.
pub(super) fn stranded(
    state: &State,
    claim: &PersistentVolumeClaim,
    volume: &PersistentVolume,
) -> Option<String> {
    if let Some(record) = volume.replication() {
        return copies::stranded(state, &claim.key(), record);
    }
    let home = volume.home()?;
    let condition = match state.get::<Node>(&ObjectKey::cluster(home)) {
        Some(node) if node.serves_volumes() => return None,
        Some(_) => "is not ready",
        None => "has left the cluster",
    };
    let ObjectKey { namespace, name } = claim.key();
    Some(format!(
        "its data is on node {home}, which {condition}; if that is for good: skep volume lost {name} -n {namespace}"
    ))
}
