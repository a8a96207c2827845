//! Pods that go on running an image whose tag has moved: their events, and the images that they run.

use skep_api::{Pod, image::Reference, stack::IMAGE_PINS};
use skep_controllers::EventNote;
use skep_image_transfer::RunningImages;
use skep_proto::ImageEntry;
use skep_state::State;

/// The most pods that get an event for one push.
const PODS_MAX: usize = 100;

/// The events for an edit of the catalog. A node's record of its own pull moves no tag for other nodes.
pub(super) fn notes(state: &State, old: &[ImageEntry], new: &[ImageEntry]) -> Vec<EventNote> {
    let has_moved = |new: &&ImageEntry| {
        new.pulled_by.is_empty()
            && old
                .iter()
                .any(|old| old.reference == new.reference && old.digest != new.digest)
    };
    let moved = new.iter().filter(has_moved);
    let moved = moved.filter_map(|entry| Some((entry.reference.parse::<Reference>().ok()?, &entry.digest)));
    let notes = moved.flat_map(|(tag, digest)| {
        let news = format!(
            "{} now means {digest}, but the pod still runs the previous image",
            tag.familiar()
        );
        let pods = state.list::<Pod>(None).filter(move |pod| runs(pod, &tag));
        pods.map(move |pod| {
            let remedy = if pod.metadata.annotations.contains_key(IMAGE_PINS) {
                "deploy its stack again"
            } else {
                "replace it, as with `skep rollout restart`"
            };
            EventNote::warning(pod, "registry", "ImageReplaced", format!("{news}: {remedy}"))
        })
    });
    notes.take(PODS_MAX).collect()
}

/// The images of the running containers that name a tag.
pub(super) fn running(state: &State) -> RunningImages {
    let mut running = RunningImages::new();
    for pod in state.list::<Pod>(None) {
        for container in pod.spec.all_containers() {
            if let Some(status) = pod.status.container(&container.name)
                && status.state.running.is_some()
                && let Ok(tag) = container.image.parse::<Reference>()
                && tag.digest().is_none()
            {
                let ids = running.entry(tag.repository().to_owned()).or_default();
                ids.insert(status.image_id.clone());
            }
        }
    }
    running
}

fn runs(pod: &Pod, tag: &Reference) -> bool {
    pod.spec.all_containers().any(|container| {
        let status = pod.status.container(&container.name);
        status.is_some_and(|status| status.state.running.is_some())
            && container
                .image
                .parse()
                .is_ok_and(|image: Reference| image == *tag)
    })
}
