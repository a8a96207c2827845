//! Pod templates, replica sets and deployments as table rows.

use skep_api::{Deployment, LabelSelector, PodTemplate, PodTemplateSpec, ReplicaSet, Time};

use super::{AGE, Column, NAME, shown, wide};
use crate::{age::age, cells};

pub(super) const CONTAINERS: Column = wide("CONTAINERS", "string", "Names of the containers.");
pub(super) const IMAGES: Column = wide("IMAGES", "string", "Images of the containers.");
pub(super) const SELECTOR: Column = wide("SELECTOR", "string", "Which pods belong to it.");

pub(super) const READY: Column = shown(
    "READY",
    "string",
    "Pods that are ready, of those that should be there.",
);

pub(super) const DEPLOYMENT_COLUMNS: &[Column] = &[
    NAME,
    READY,
    shown("UP-TO-DATE", "integer", "Pods of the newest revision."),
    shown(
        "AVAILABLE",
        "integer",
        "Pods that have been ready for minReadySeconds.",
    ),
    AGE,
    CONTAINERS,
    IMAGES,
    SELECTOR,
];

pub(super) const REPLICA_SET_COLUMNS: &[Column] = &[
    NAME,
    shown("DESIRED", "integer", "Pods there should be."),
    shown("CURRENT", "integer", "Pods there are."),
    shown("READY", "integer", "Pods that are ready."),
    AGE,
    CONTAINERS,
    IMAGES,
    SELECTOR,
];

pub(super) const POD_TEMPLATE_COLUMNS: &[Column] = &[
    NAME,
    Column {
        wide: false,
        ..CONTAINERS
    },
    Column {
        wide: false,
        ..IMAGES
    },
    shown("POD LABELS", "string", "Labels of the pods."),
];

pub(super) fn pod_template_row(one: &PodTemplate) -> Vec<String> {
    let labels = LabelSelector {
        match_labels: one.template.metadata.labels.clone(),
        ..LabelSelector::default()
    };
    std::iter::once(one.metadata.name.clone())
        .chain(wide_cells(&one.template, &labels))
        .collect()
}

pub(super) fn deployment_row(deployment: &Deployment, now: Time) -> Vec<String> {
    let meta = &deployment.metadata;
    let spec = &deployment.spec;
    let status = &deployment.status;
    let mut cells = vec![
        meta.name.clone(),
        format!("{}/{}", status.ready_replicas, spec.replicas),
        status.updated_replicas.to_string(),
        status.available_replicas.to_string(),
        age(now, meta.creation_timestamp),
    ];
    cells.extend(wide_cells(&spec.template, &spec.selector));
    cells
}

pub(super) fn replica_set_row(replica_set: &ReplicaSet, now: Time) -> Vec<String> {
    let meta = &replica_set.metadata;
    let spec = &replica_set.spec;
    let status = &replica_set.status;
    let mut cells = vec![
        meta.name.clone(),
        spec.replicas.to_string(),
        status.replicas.to_string(),
        status.ready_replicas.to_string(),
        age(now, meta.creation_timestamp),
    ];
    cells.extend(wide_cells(&spec.template, &spec.selector));
    cells
}

pub(super) fn wide_cells(template: &PodTemplateSpec, selector: &LabelSelector) -> [String; 3] {
    let (names, images) = cells::containers(&template.spec.containers);
    [names, images, cells::selector(selector)]
}
