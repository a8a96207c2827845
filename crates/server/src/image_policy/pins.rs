//! A tag is resolved once for a workload: later writes and later pods that name the tag get the same digest.

use std::collections::BTreeMap;

use skep_admission::image_policies::policies_of;
use skep_api::{Container, ImagePolicy, Object, Pod, PodSpec, Resource as _};
use skep_state::State;

/// Pinned images, by the image as written.
pub(super) type Pins = BTreeMap<String, String>;

/// Pins tags as the live object has them, or for a new pod, as the other pods of its controller do.
pub(crate) fn keep_pins(state: &State, live: Option<&Object>, new: &mut Object) {
    let Some((spec, _)) = new.pod_spec() else { return };
    let policies = policies_of(state, &new.meta().namespace);
    let earlier = |image| match live {
        Some(live) => pinned_in(live.pod_spec()?.0, image),
        None => pinned_in_sibling(state, Pod::from_object(new)?, image),
    };
    let pins: Pins = unpinned(&policies, spec)
        .filter_map(|image| Some((image.to_owned(), earlier(image)?.to_owned())))
        .collect();
    apply(&pins, live, new);
}

/// True if the admission of this new pod decides a digest for its siblings.
pub(crate) fn resolves_tag(state: &State, pod: &Pod) -> bool {
    let policies = policies_of(state, &pod.metadata.namespace);
    unpinned(&policies, &pod.spec).any(|image| pinned_in_sibling(state, pod, image).is_none())
}

/// Leaves those containers of `live` alone that have the same image: a change would restart them.
pub(super) fn apply(pins: &Pins, live: Option<&Object>, new: &mut Object) {
    // Mutable access copies a shared spec.
    if pins.is_empty() {
        return;
    }
    let Some(spec) = new.pod_spec_mut() else { return };
    let lists = [
        &mut *spec.init_containers,
        &mut *spec.containers,
        &mut spec.ephemeral_containers,
    ];
    for container in lists.into_iter().flatten() {
        if let Some(pinned) = pins
            .get(&container.image)
            .filter(|_| !has_same_image(live, container))
        {
            container.image.clone_from(pinned);
        }
    }
}

pub(super) fn has_same_image(live: Option<&Object>, container: &Container) -> bool {
    let before = live.and_then(|live| live.pod_spec()?.0.container(&container.name));
    before.is_some_and(|before| before.image == container.image)
}

fn unpinned<'a>(policies: &[&ImagePolicy], spec: &'a PodSpec) -> impl Iterator<Item = &'a str> {
    let images = spec
        .containers_with_ephemeral()
        .map(|container| container.image.as_str());
    images.filter(|image| {
        let mut specs = policies.iter().map(|policy| &policy.spec);
        !image.contains('@')
            && specs.any(|spec| spec.is_enforced() && spec.needs_digest() && spec.applies_to(image))
    })
}

fn pinned_in<'a>(spec: &'a PodSpec, image: &str) -> Option<&'a str> {
    let mut images = spec
        .containers_with_ephemeral()
        .map(|container| container.image.as_str());
    images.find(|pinned| pinned.split_once('@').is_some_and(|(name, _)| name == image))
}

fn pinned_in_sibling<'a>(state: &'a State, pod: &Pod, image: &str) -> Option<&'a str> {
    state
        .owned_by(&pod.metadata.controller()?.uid)
        .filter(|sibling| sibling.meta().namespace == pod.metadata.namespace)
        .find_map(|sibling| pinned_in(sibling.pod_spec()?.0, image))
}
