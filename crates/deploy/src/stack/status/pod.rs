//! The state of one pod of a stack: why it is not ready, and the data that keeps it on its node.

use std::collections::BTreeMap;

use skep_api::{
    ConditionStatus, ContainerStatus, Pod, Time,
    stack::{ContainerOptions, IMAGE_VOLUMES, Lifetime, STAYS_WITH, anonymous_claim},
};

use crate::stack::{inventory::Item, run_state};

/// Why a pod with this status of a container is not ready, if there is more to say than that it is starting.
pub fn obstacle(pod: &Item, container: Option<&ContainerStatus>) -> Option<String> {
    let has_succeeded = container.is_none_or(|status| {
        status
            .state
            .terminated
            .as_ref()
            .is_some_and(|ended| ended.exit_code == 0)
    });
    if has_succeeded && run_state::has_ended(pod) {
        return Some("Completed".to_owned());
    }
    skep_api::stack::obstacle(pod.get::<Pod>()?, container, Time::from(jiff::Timestamp::now()))
}

/// The data that keeps a pod's successors on its node; empty if they may run anywhere.
pub fn stays_with(pod: &Item) -> String {
    let mut data: Vec<String> = pod
        .annotation(STAYS_WITH)
        .map(str::to_owned)
        .into_iter()
        .collect();
    let Some(Pod { metadata, .. }) = pod.get::<Pod>() else {
        return String::new();
    };
    let reported = pod
        .condition(IMAGE_VOLUMES, ConditionStatus::True)
        .and_then(|condition| serde_json::from_str(&condition.message).ok());
    let reported: BTreeMap<String, Vec<String>> = reported.unwrap_or_default();
    for container in pod.containers() {
        let name = container.name.as_str();
        if ContainerOptions::of(metadata, name).is_none_or(|options| options.image_volumes != Lifetime::Stack)
        {
            continue;
        }
        let mounts = container
            .volume_mounts
            .iter()
            .map(|mount| (mount.name.as_str(), mount.mount_path.as_str()));
        let mounted = mounts
            .filter(|(volume, path)| *volume == anonymous_claim(name, path))
            .map(|(_, path)| path);
        data.extend(
            mounted
                .chain(reported.get(name).into_iter().flatten().map(String::as_str))
                .map(|path| format!("the image's volume {path}")),
        );
    }
    data.join(", ")
}
