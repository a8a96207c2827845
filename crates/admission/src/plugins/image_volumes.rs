//! Mounts the claims that hold the `VOLUME`s of a stack's images in the later pods of their service.

use skep_api::{
    PersistentVolumeClaim, PersistentVolumeClaimVolumeSource, Pod, Resource, Volume, VolumeMount,
    stack::{self, CONTAINER_OPTIONS, ContainerOptions, Lifetime, MOUNT_PATH, SERVICE},
};
use skep_state::State;

use crate::{owners::is_active, review::Review};

/// Mounts the service's claims in a new pod, unless another pod goes on with them.
pub(crate) fn mount_claims(review: &mut Review<'_>, pod: &mut Pod) {
    let state = review.state;
    if !pod.metadata.annotations.contains_key(CONTAINER_OPTIONS) {
        return;
    }
    for claim in state.list::<PersistentVolumeClaim>(Some(&pod.metadata.namespace)) {
        let meta = &claim.metadata;
        let (Some(service), Some(path)) = (meta.labels.get(SERVICE), meta.annotations.get(MOUNT_PATH)) else {
            continue;
        };
        if meta.is_deleting()
            || lifetime(pod, service) != Lifetime::Stack
            || is_held(state, pod, claim, service, path)
        {
            continue;
        }
        let container = pod
            .spec
            .containers
            .iter_mut()
            .find(|container| container.name == *service);
        let Some(mounts) = container.map(|container| &mut container.volume_mounts) else {
            continue;
        };
        if mounts.iter().any(|mount| mount.mount_path == *path) {
            continue;
        }
        let name = stack::anonymous_claim(service, path);
        mounts.push(VolumeMount {
            name: name.clone(),
            mount_path: path.clone(),
            ..VolumeMount::default()
        });
        let source = PersistentVolumeClaimVolumeSource {
            claim_name: meta.name.clone(),
            read_only: false,
        };
        pod.spec.volumes.push(Volume {
            name,
            persistent_volume_claim: Some(source),
            ..Volume::default()
        });
    }
}

/// How long the volumes of a container's image last. A pod that is no replica of a service has no successor.
pub fn lifetime(pod: &Pod, container: &str) -> Lifetime {
    let options = ContainerOptions::of(&pod.metadata, container).unwrap_or_default();
    match options.image_volumes {
        Lifetime::Stack if !pod.metadata.labels.contains_key(SERVICE) => Lifetime::Pod,
        stated => stated,
    }
}

/// True if an active pod mounts the claim, or is the one that its volume was created in.
fn is_held(state: &State, new: &Pod, claim: &PersistentVolumeClaim, container: &str, path: &str) -> bool {
    let mut labels = new.metadata.labels.clone();
    labels.retain(|key, _| key == SERVICE);
    let is_origin =
        |pod: &Pod| stack::image_volume(&pod.metadata.uid, container, path) == claim.spec.volume_name;
    let siblings = state.pods_labelled(&claim.metadata.namespace, &labels);
    siblings
        .filter(|pod| is_origin(pod))
        .chain(state.pods_claiming(&claim.key()))
        .any(is_active)
}
