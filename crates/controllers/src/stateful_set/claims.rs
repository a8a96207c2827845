//! The claims of a stateful set: created with its pods, grown with its templates, and owned as its retention policy specifies.
//!
//! The controller deletes no claim. It makes the set or a surplus pod the owner, and the garbage collector follows.

use std::collections::BTreeMap;

use skep_api::{
    Kind, ObjectKey, OwnerReference, PersistentVolumeClaim, PersistentVolumeClaimTemplate, Pod,
    ReclaimPolicy, Resource, StatefulSet,
};
use skep_state::{Change, State};

use super::members::{Members, ordinal};
use crate::{Reconciled, creation::write_claim, pods::is_active};

/// Creates the missing claims of these pods; returns why one could not be created.
pub(super) fn create<'a>(
    state: &State,
    set: &StatefulSet,
    pods: impl Iterator<Item = &'a Pod>,
    result: &mut Reconciled,
) -> Option<String> {
    for pod in pods.filter(|pod| is_active(pod)) {
        for template in &set.spec.volume_claim_templates {
            let key = ObjectKey::new(
                &set.metadata.namespace,
                format!("{}-{}", template.metadata.name, pod.metadata.name),
            );
            if state.get::<PersistentVolumeClaim>(&key).is_some() {
                continue;
            }
            let mut claim = template.claim(key);
            claim
                .metadata
                .labels
                .extend(set.spec.selector.match_labels.clone());
            claim.metadata.owner_references.extend(owner(set, None));
            match write_claim(state, claim) {
                Ok(change) => result.changes.push(change),
                Err(why) => return Some(why),
            }
        }
    }
    None
}

/// Brings owners and sizes of the existing claims up to date; returns why one could not grow. Has to precede the deletion of pods.
pub(super) fn update(
    state: &State,
    set: &StatefulSet,
    members: &Members<'_>,
    result: &mut Reconciled,
) -> Option<String> {
    let mut failure = None;
    let surplus: BTreeMap<&String, &Pod> = members
        .surplus
        .iter()
        .map(|pod| (&pod.metadata.name, *pod))
        .collect();
    for template in &set.spec.volume_claim_templates {
        for (pod, claim) in existing(state, set, template) {
            let mut changed = claim.clone();
            changed.metadata.owner_references = owners(state, set, claim, &pod, surplus.get(&pod).copied());
            if changed != *claim {
                result.changes.push(Change::update(changed));
            } else if claim.spec.size() < template.spec.size() {
                changed.spec.resources.clone_from(&template.spec.resources);
                match write_claim(state, changed) {
                    Ok(change) => result.changes.push(change),
                    Err(why) => failure = Some(why),
                }
            }
        }
    }
    failure
}

/// The sets that a claim of this name may belong to.
pub(super) fn sets_of(state: &State, claim: &ObjectKey) -> Vec<ObjectKey> {
    let stem = claim.name.rsplit_once('-').map_or("", |(stem, _)| stem);
    let names = stem
        .match_indices('-')
        .map(|(at, _)| ObjectKey::new(&claim.namespace, &stem[at + 1..]));
    names
        .filter(|key| state.get::<StatefulSet>(key).is_some())
        .collect()
}

/// The claims of a template, each with the name of its pod.
fn existing<'a>(
    state: &'a State,
    set: &'a StatefulSet,
    template: &PersistentVolumeClaimTemplate,
) -> Vec<(String, &'a PersistentVolumeClaim)> {
    let namespace = &set.metadata.namespace;
    let name = &set.metadata.name;
    let stem = format!("{}-{name}", template.metadata.name);
    state
        .objects_after(
            Kind::PersistentVolumeClaim,
            Some(namespace),
            Some(&ObjectKey::new(namespace, &stem)),
        )
        .take_while(|object| object.meta().name.starts_with(&stem))
        .filter_map(|object| PersistentVolumeClaim::from_object(object))
        .filter(|claim| !claim.metadata.is_deleting())
        .filter_map(|claim| Some((format!("{name}-{}", ordinal(&stem, &claim.metadata.name)?), claim)))
        .collect()
}

fn owners(
    state: &State,
    set: &StatefulSet,
    claim: &PersistentVolumeClaim,
    pod: &str,
    surplus: Option<&Pod>,
) -> Vec<OwnerReference> {
    let is_pod = |owner: &OwnerReference| owner.kind == Kind::Pod.as_str() && owner.name == pod;
    let is_ours = |owner: &&OwnerReference| {
        owner.uid == set.metadata.uid || is_pod(owner) && state.by_uid(&owner.uid).is_some()
    };
    let present = &claim.metadata.owner_references;
    let others = || present.iter().filter(|owner| !is_ours(owner));
    // Another controller's claim, or the garbage collector's because its pod is gone.
    if others().any(|owner| owner.is_controller() || is_pod(owner)) {
        return present.clone();
    }
    others().cloned().chain(owner(set, surplus)).collect()
}

fn owner(set: &StatefulSet, surplus: Option<&Pod>) -> Option<OwnerReference> {
    let policy = &set.spec.persistent_volume_claim_retention_policy;
    match surplus.filter(|_| policy.when_scaled == ReclaimPolicy::Delete) {
        Some(pod) => Some(OwnerReference {
            block_owner_deletion: None,
            ..OwnerReference::controller_of(Kind::Pod, &pod.metadata)
        }),
        None => (policy.when_deleted == ReclaimPolicy::Delete)
            .then(|| OwnerReference::controller_of(Kind::StatefulSet, &set.metadata)),
    }
}
