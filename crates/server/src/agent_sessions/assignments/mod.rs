//! The assignments of one node, derived from the state: a snapshot first, then incremental updates.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use skep_admission::older_agents;
use skep_api::{Kind, Object, ObjectKey, PersistentVolumeClaim, Pod, PodSpec, Resource as _, csi};
use skep_state::State;

use super::{
    references::{Reference as Name, needed_on},
    wakes::{Dirty, differs},
};
use crate::join;

/// The objects that an agent has been sent, from which the next incremental message is computed.
pub(crate) struct Assignments {
    node: String,
    /// `None` before the first message.
    sent: Option<BTreeMap<Name, Arc<Object>>>,
    /// The objects that pods and volumes of the node name, whether they exist or not, and how many name each.
    named: BTreeMap<Name, usize>,
    /// True if the references have changed since the last call of `take_named`.
    named_anew: bool,
    /// Pods that were sent without their spec, as the agent is too old for them.
    withheld: BTreeSet<Name>,
}

impl Assignments {
    /// For an agent that was sent nothing yet.
    pub(crate) fn new(node: impl Into<String>) -> Self {
        Self {
            node: node.into(),
            sent: None,
            named: BTreeMap::new(),
            named_anew: false,
            withheld: BTreeSet::new(),
        }
    }

    /// The message that brings the agent up to `state`, given the objects that have changed since the last call; `None`
    /// if the agent is up to date. The first message is always a snapshot.
    pub(crate) fn next(&mut self, state: &State, dirty: Dirty) -> Option<skep_proto::Assignments> {
        let snapshot = self.sent.is_none();
        let names = match dirty {
            Dirty::Of(names) if !snapshot && !self.may_change_withheld(state, &names) => names,
            _ => self.all(state),
        };
        let mut touched = self.follow(state, names, Kind::Pod);
        touched.extend(self.volumes_of(state, &touched));
        let touched = self.follow(state, touched, Kind::PersistentVolume);
        let touched = self.follow(state, touched, Kind::Node);
        let sent = self.sent.get_or_insert_default();
        let mut message = skep_proto::Assignments {
            snapshot,
            revision: state.revision(),
            ..skep_proto::Assignments::default()
        };
        for name in touched {
            let wanted = wanted(state, &self.node, &self.named, &name);
            let before = match wanted {
                Some(object) => sent.insert(name.clone(), object.clone()),
                None => sent.remove(&name),
            };
            let obstacle = wanted.and_then(|object| older_agents::obstacle(state, Pod::from_object(object)?));
            let has_flipped = match obstacle {
                Some(_) => self.withheld.insert(name.clone()),
                None => self.withheld.remove(&name),
            };
            if let Some(object) = wanted
                && before.as_ref().is_none_or(|before| {
                    has_flipped || (!Arc::ptr_eq(before, object) && differs(before, object))
                })
            {
                message.upserts.push(older_agents::document(object, obstacle));
            }
            if let Some(before) = before
                && wanted.is_none_or(|object| object.meta().uid != before.meta().uid)
            {
                message.removals.push(removal(&name, &before));
            }
        }
        let has_changed = snapshot || !message.upserts.is_empty() || !message.removals.is_empty();
        has_changed.then_some(message)
    }

    /// Lets go of the versions in which pods were sent, once the state has the same pods with a newer status.
    pub(crate) fn refresh(&mut self, state: &State) {
        for ((kind, key), sent) in self.sent.iter_mut().flatten() {
            if Pod::from_object(sent).is_some_and(|pod| !pod.is_ready())
                && let Some(present) = state.object(*kind, key)
                && !Arc::ptr_eq(sent, present)
                && !differs(sent, present)
            {
                *sent = present.clone();
            }
        }
    }

    /// The config maps and secrets that the node's pods refer to, if they have changed since the last call.
    pub(crate) fn take_named(&mut self) -> Option<BTreeSet<Name>> {
        std::mem::take(&mut self.named_anew).then(|| self.named.keys().cloned().collect())
    }

    /// A namespace's labels decide about image policies and mutual TLS, which not every agent can enforce.
    fn may_change_withheld(&self, state: &State, names: &BTreeSet<Name>) -> bool {
        names.iter().any(|(kind, _)| *kind == Kind::Namespace)
            && (!self.withheld.is_empty() || !older_agents::knows(state, &self.node, Kind::ImagePolicy))
    }

    /// All that the agent has or may have to have.
    fn all(&self, state: &State) -> BTreeSet<Name> {
        let known = self.sent.iter().flat_map(|sent| sent.keys());
        let pods = state.pods_on(&self.node);
        let pods = pods.map(|pod| (Kind::Pod, pod.metadata.key()));
        let node = (Kind::Node, ObjectKey::cluster(&self.node));
        let named = known.chain(self.named.keys()).cloned();
        let volumes = state
            .volumes_on(&self.node)
            .map(|volume| (Kind::PersistentVolume, volume.key()));
        let policies = state
            .objects(Kind::ImagePolicy, None)
            .map(|policy| (Kind::ImagePolicy, policy.key()));
        let devices = state
            .objects(Kind::HostDevice, None)
            .map(|device| (Kind::HostDevice, device.key()));
        named
            .chain(pods)
            .chain(devices)
            .chain(volumes)
            .chain(policies)
            .chain([node])
            .collect()
    }

    /// The volumes of the claims among the names, now and when they were sent.
    fn volumes_of(&self, state: &State, names: &BTreeSet<Name>) -> Vec<Name> {
        let claims = names
            .iter()
            .filter(|(kind, _)| *kind == Kind::PersistentVolumeClaim);
        let versions = claims.flat_map(|name| {
            [
                state.object(name.0, &name.1),
                self.sent.as_ref().and_then(|sent| sent.get(name)),
            ]
        });
        versions
            .filter_map(|object| PersistentVolumeClaim::from_object(object?))
            .map(|claim| {
                (
                    Kind::PersistentVolume,
                    ObjectKey::cluster(&claim.spec.volume_name),
                )
            })
            .collect()
    }

    /// Counts the references of the names of this kind, now and when they were sent. Returns the names, and those that have gained
    /// their first reference or lost their last.
    fn follow(&mut self, state: &State, names: BTreeSet<Name>, kind: Kind) -> BTreeSet<Name> {
        let naming = Vec::from_iter(names.iter().filter(|name| name.0 == kind).cloned());
        let mut touched = names;
        for name in &naming {
            let before = self.sent.as_ref().and_then(|sent| sent.get(name));
            let before = before.map(|object| needed_on(&self.node, object));
            let after = wanted(state, &self.node, &self.named, name);
            let after = after.map(|object| needed_on(&self.node, object));
            for name in after.into_iter().flatten() {
                let count = self.named.entry(name.clone()).or_default();
                *count += 1;
                if *count == 1 {
                    touched.insert(name);
                    self.named_anew = true;
                }
            }
            for name in before.into_iter().flatten() {
                let Some(count) = self.named.get_mut(&name) else {
                    continue;
                };
                *count -= 1;
                if *count == 0 {
                    self.named.remove(&name);
                    touched.insert(name);
                    self.named_anew = true;
                }
            }
        }
        touched
    }
}

/// The object, where the agent is to have it.
fn wanted<'a>(
    state: &'a State,
    node: &str,
    named: &BTreeMap<Name, usize>,
    name: &Name,
) -> Option<&'a Arc<Object>> {
    let object = state.object(name.0, &name.1)?;
    let belongs = match &**object {
        Object::Node(_) => name.1.name == node,
        Object::Pod(pod) => pod.spec.node_name == node,
        Object::PersistentVolume(volume) => {
            volume.nodes().any(|own| own == node)
                || volume.holder().is_some_and(|claim| named.contains_key(&claim))
        }
        Object::HostDevice(_) => older_agents::knows(state, node, Kind::HostDevice),
        Object::ImagePolicy(_) => checks_images(state, node),
        Object::Namespace(namespace)
            if namespace
                .metadata
                .labels
                .contains_key(PodSpec::USER_NAMESPACES_OPTIONAL.0) =>
        {
            older_agents::knows(state, node, Kind::ImagePolicy) && named.contains_key(name)
        }
        Object::Namespace(_) | Object::ScanReport(_) => {
            checks_images(state, node) && named.contains_key(name)
        }
        Object::RuntimeClass(_) => {
            older_agents::knows(state, node, Kind::RuntimeClass) && named.contains_key(name)
        }
        // Whatever a pod names: no node ever gets the key of the CA.
        Object::Secret(secret) if join::is_own(secret) => false,
        _ if matches!(name.0, Kind::CSIDriver | Kind::VolumeAttachment) => {
            older_agents::older_format(state, node).is_none_or(|format| format >= csi::SINCE)
                && named.contains_key(name)
        }
        _ => named.contains_key(name),
    };
    belongs.then_some(object)
}

fn checks_images(state: &State, node: &str) -> bool {
    state.count(Kind::ImagePolicy) > 0 && older_agents::knows(state, node, Kind::ImagePolicy)
}

fn removal((kind, key): &Name, object: &Object) -> skep_proto::Removal {
    skep_proto::Removal {
        kind: kind.as_str().to_owned(),
        namespace: key.namespace.clone(),
        name: key.name.clone(),
        uid: object.meta().uid.clone(),
    }
}

#[cfg(test)]
mod tests;
