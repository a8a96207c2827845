//! Admission of claims: the default class, limit ranges, and whether a volume may grow.

use skep_api::{FieldError, Object, ObjectKey, PersistentVolumeClaim, Reason, Resource, StorageClass};
use skep_state::State;

use super::limit_ranger;
use crate::review::{Outcome, Review};

const SIZE: &str = "spec.resources.requests[storage]";

/// Names the default class in a new claim, so that quotas of that class count it.
pub(crate) fn default_class(review: &mut Review<'_>, object: &mut Object) {
    let Object::PersistentVolumeClaim(claim) = object else {
        return;
    };
    let state = review.state;
    if claim.spec.storage_class_name.is_none() && claim.spec.volume_name.is_empty() {
        claim.spec.storage_class_name = class_of(state, claim).map(|class| class.metadata.name.clone());
    }
}

/// Checks the size of a new claim, or the new size of a stored one.
pub(crate) fn check(review: &Review<'_>, object: &Object) -> Outcome {
    let Object::PersistentVolumeClaim(claim) = object else {
        return Ok(Vec::new());
    };
    check_size(review.state, claim)?;
    Ok(Vec::from_iter(ignored_attributes(review.state, claim)))
}

/// Only a warning: a manifest that was written for a cloud's disks still gets its volume.
fn ignored_attributes(state: &State, claim: &PersistentVolumeClaim) -> Option<String> {
    let name = claim.spec.attributes_class()?;
    let is_ignored = match state.volume_of(claim) {
        Some(volume) => volume.external().is_none(),
        None => class_of(state, claim)?.driver().is_some(),
    };
    is_ignored.then(|| {
        format!("spec.volumeAttributesClassName: {name} has no effect, since only the volumes of CSI drivers have attributes")
    })
}

fn check_size(state: &State, claim: &PersistentVolumeClaim) -> Result<(), Vec<FieldError>> {
    let stored = state.get::<PersistentVolumeClaim>(&claim.key());
    if stored.is_some_and(|stored| stored.spec.size() == claim.spec.size()) {
        return Ok(());
    }
    let mut errors = limit_ranger::check_claim(state, claim, SIZE);
    errors.extend(fixed_size(state, claim).map(|why| FieldError::new(SIZE, Reason::Forbidden, why)));
    if errors.is_empty() { Ok(()) } else { Err(errors) }
}

/// Why the volume cannot grow to the requested size.
fn fixed_size(state: &State, claim: &PersistentVolumeClaim) -> Option<String> {
    let volume = state
        .volume_of(claim)
        .filter(|volume| claim.spec.size() > volume.size())?;
    if volume.manager().is_none() && volume.external().is_none() {
        return Some(format!(
            "skep did not provision volume {}: make room there, and raise its spec.capacity first",
            volume.metadata.name
        ));
    }
    let allowed = class_of(state, claim).is_some_and(|class| class.allow_volume_expansion == Some(true));
    (!allowed).then(|| {
        format!(
            "storage class {} needs `allowVolumeExpansion: true` for this",
            claim.spec.class()
        )
    })
}

/// The claim's class, or else the newest default class.
pub fn class_of<'a>(state: &'a State, claim: &PersistentVolumeClaim) -> Option<&'a StorageClass> {
    match &claim.spec.storage_class_name {
        Some(name) => state.get(&ObjectKey::cluster(name)),
        None => state
            .list::<StorageClass>(None)
            .filter(|class| class.is_default())
            .max_by_key(|class| (class.metadata.creation_timestamp, class.metadata.revision())),
    }
}
