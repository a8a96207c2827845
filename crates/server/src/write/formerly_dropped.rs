//! Fields that earlier releases dropped from a manifest. Applied again, it must not fail on the immutable spec of its pod or job.

use std::collections::BTreeSet;

use skep_api::{Object, PodSpec};

const DROPPED: &str = "is dropped, since the object was created without it; delete it and create it again";

/// True for a warning of [`drop_again`], which the check of a manifest by itself cannot give.
pub(super) fn is_warning(text: &str) -> bool {
    text.ends_with(DROPPED)
}

/// Removes such fields where the live object lacks them, and returns a warning for each.
pub(super) fn drop_again(live: &Object, new: &mut Object) -> Vec<String> {
    let (live_spec, new_spec) = match (live, new) {
        (Object::Pod(live), Object::Pod(new)) => (&live.spec, &mut new.spec),
        (Object::Job(live), Object::Job(new)) => (&live.spec.template.spec, &mut new.spec.template.spec),
        _ => return Vec::new(),
    };
    if *live_spec == *new_spec {
        return Vec::new();
    }
    let warning = |field| format!("{field}: {DROPPED}");
    of_spec(live_spec, new_spec).into_iter().map(warning).collect()
}

/// Returns the names of the removed fields.
fn of_spec(live: &PodSpec, new: &mut PodSpec) -> BTreeSet<&'static str> {
    let mut dropped = BTreeSet::new();
    dropped.extend(clear(
        &live.resource_claims,
        &mut new.resource_claims,
        "resourceClaims",
    ));
    dropped.extend(clear(
        &live.hostname_override,
        &mut new.hostname_override,
        "hostnameOverride",
    ));
    for (old, new) in live
        .all_containers()
        .zip(new.init_containers.iter_mut().chain(&mut new.containers))
    {
        if live.resource_claims.is_empty() {
            new.resources.claims.clear();
        }
        if let (Some(old), Some(new)) = (&old.lifecycle, &mut new.lifecycle) {
            dropped.extend(clear(&old.stop_signal, &mut new.stop_signal, "stopSignal"));
        }
    }
    for volume in &mut new.volumes {
        let old = live.volumes.iter().find(|old| old.name == volume.name);
        if let (Some(old), Some(new)) = (old.and_then(|old| old.ephemeral.as_ref()), &mut volume.ephemeral) {
            let old = &old.volume_claim_template.spec.volume_attributes_class_name;
            let new = &mut new.volume_claim_template.spec.volume_attributes_class_name;
            dropped.extend(clear(old, new, "volumeAttributesClassName"));
        }
    }
    dropped
}

/// Unsets `new` if `live` is not set; returns the name if that has changed it.
fn clear<T: Default + PartialEq>(live: &T, new: &mut T, name: &'static str) -> Option<&'static str> {
    (*live == T::default() && std::mem::take(new) != *live).then_some(name)
}
