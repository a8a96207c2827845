//! Updates of pods: a manifest need not repeat what admission has added to the pod.

use skep_api::Pod;

use super::{label_keys, memory_pressure::MEMORY_PRESSURE, token::VOLUME_NAME};
use crate::well_known::{NOT_READY, UNREACHABLE};

/// The keys of the tolerations that admission adds to pods of all classes and tiers.
const TOLERATED: [&str; 3] = [MEMORY_PRESSURE, NOT_READY, UNREACHABLE];

/// Gives the new version of a pod the priority, token, tolerations and selectors of the live one, where it leaves them out.
pub fn keep_additions(live: &Pod, new: &mut Pod) {
    if live.spec == new.spec {
        return;
    }
    label_keys::keep(live, new);
    let live = &*live.spec;
    let new = &mut *new.spec;
    new.priority = new.priority.or(live.priority);
    new.preemption_policy = new.preemption_policy.or(live.preemption_policy);
    keep(&live.volumes, &mut new.volumes, |volume| {
        volume.name == VOLUME_NAME
    });
    let containers = live.containers.iter().zip(&mut new.containers);
    for (live, new) in containers.chain(live.init_containers.iter().zip(&mut new.init_containers)) {
        keep(&live.volume_mounts, &mut new.volume_mounts, |mount| {
            mount.name == VOLUME_NAME
        });
    }
    for added in live
        .tolerations
        .iter()
        .filter(|one| TOLERATED.contains(&one.key.as_str()))
    {
        if !new
            .tolerations
            .iter()
            .any(|own| (&own.key, own.effect) == (&added.key, added.effect))
        {
            new.tolerations.push(added.clone());
        }
    }
}

/// Restores the live list if the new one only lacks the added item, or a merge has moved it.
fn keep<T: Clone + PartialEq>(live: &[T], new: &mut Vec<T>, is_added: impl Fn(&T) -> bool) {
    let stated = new.iter().filter(|item| !(is_added(item) && live.contains(item)));
    if live != new && stated.eq(live.iter().filter(|item| !is_added(item))) {
        *new = live.to_vec();
    }
}
