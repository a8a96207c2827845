//! Stateful sets, daemon sets and their revisions as table rows.

use skep_api::{ControllerRevision, DaemonSet, StatefulSet, Time};

use super::{
    AGE, Column, NAME, shown,
    workload::{CONTAINERS, IMAGES, READY, SELECTOR, wide_cells},
};
use crate::{age::age, cells};

pub(super) const STATEFUL_SET_COLUMNS: &[Column] = &[NAME, READY, AGE, CONTAINERS, IMAGES];

pub(super) const DAEMON_SET_COLUMNS: &[Column] = &[
    NAME,
    shown("DESIRED", "integer", "Nodes that should have a pod."),
    shown("CURRENT", "integer", "Nodes that should have a pod and do."),
    shown("READY", "integer", "Nodes whose pod is ready."),
    shown(
        "UP-TO-DATE",
        "integer",
        "Nodes whose pod has the current template.",
    ),
    shown(
        "AVAILABLE",
        "integer",
        "Nodes whose pod has been ready for minReadySeconds.",
    ),
    shown("NODE SELECTOR", "string", "Labels of the nodes."),
    AGE,
    CONTAINERS,
    IMAGES,
    SELECTOR,
];

pub(super) const REVISION_COLUMNS: &[Column] = &[
    NAME,
    shown("CONTROLLER", "string", "Whose template it is."),
    shown("REVISION", "integer", "Its number; the highest is the newest."),
    AGE,
];

pub(super) fn stateful_set_row(set: &StatefulSet, now: Time) -> Vec<String> {
    let meta = &set.metadata;
    let spec = &set.spec;
    let [containers, images, _] = wide_cells(&spec.template, &spec.selector);
    vec![
        meta.name.clone(),
        format!("{}/{}", set.status.ready_replicas, spec.replicas),
        age(now, meta.creation_timestamp),
        containers,
        images,
    ]
}

pub(super) fn daemon_set_row(set: &DaemonSet, now: Time) -> Vec<String> {
    let meta = &set.metadata;
    let spec = &set.spec;
    let status = &set.status;
    let mut cells = vec![meta.name.clone()];
    let numbers = [
        status.desired_number_scheduled,
        status.current_number_scheduled,
        status.number_ready,
        status.updated_number_scheduled,
        status.number_available,
    ];
    cells.extend(numbers.iter().map(ToString::to_string));
    cells.push(cells::node_selector(&spec.template.spec));
    cells.push(age(now, meta.creation_timestamp));
    cells.extend(wide_cells(&spec.template, &spec.selector));
    cells
}

pub(super) fn revision_row(revision: &ControllerRevision, now: Time) -> Vec<String> {
    let meta = &revision.metadata;
    let owner = meta
        .controller()
        .map(|owner| format!("{}/{}", owner.kind.to_lowercase(), owner.name));
    vec![
        meta.name.clone(),
        cells::or_none(owner.unwrap_or_default()),
        revision.revision.to_string(),
        age(now, meta.creation_timestamp),
    ]
}
