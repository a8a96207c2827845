//! Disks, volumes and images, as far as the user may list them.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use serde_json::{Value, json};
use skep_access::Attributes;
use skep_api::{BackupSchedule, Kind, Node, Object, Pod};
use skep_observe_metrics::summary::Space;
use skep_volume_backup::{
    Source,
    inventory::{Coverage, Inventory},
};

use super::{nodes::METRICS_GROUP, scope::Scope};
use crate::{clock::now, usage::Usage};

const ROWS_MAX: usize = 200;

#[derive(Default)]
struct ImageUse {
    pods: usize,
    nodes: usize,
    bytes: i64,
}

/// The fullest first.
pub(super) fn disks(scope: &Scope<'_>, usage: &Usage, search: &str) -> Value {
    let sees_usage = scope.allows(&Attributes::resource("list", METRICS_GROUP, "nodes"));
    let names = scope
        .list::<Node>()
        .into_iter()
        .map(|node| node.metadata.name.as_str());
    let mut disks = Vec::from_iter(
        names
            .filter(|name| sees_usage && name.contains(search))
            .map(|name| (name, Space::of_node(&usage.window(), name, now()))),
    );
    disks.sort_by_key(|(_, measured)| measured.map(|measured| measured.free_bytes));
    page(
        disks,
        |(name, measured)| json!({ "node": name, "space": measured.map(space) }),
    )
}

/// The claims and paths that hold data, each with the schedules that cover it.
pub(super) fn volumes(scope: &Scope<'_>, usage: &Usage, search: &str) -> Value {
    let all = Inventory::KINDS
        .into_iter()
        .flat_map(|kind| scope.state.objects(kind, None));
    let objects: Vec<&Object> = all.map(|object| &**object).collect();
    let inventory = Inventory::of(&objects);
    let measured = Space::of_claims(scope.state, &usage.window(), now());
    let schedules = coverage(scope, &inventory);
    page(sources(scope, &inventory, search), |source| {
        let mut row = match &source {
            Source::Path(path) => {
                json!({ "namespace": path.namespace, "name": path.path, "nodes": [path.node] })
            }
            Source::Claim(key) => {
                let claim = inventory.claims[key];
                json!({
                    "namespace": key.namespace,
                    "name": key.name,
                    "phase": claim.object.status.phase,
                    "isDeleting": claim.object.metadata.is_deleting(),
                    "nodes": BTreeSet::from_iter(claim.volume.iter().flat_map(|volume| volume.nodes())),
                    "space": measured.get(key).copied().map(space),
                })
            }
        };
        if scope.may_list(Kind::BackupSchedule, "") {
            let covering = schedules.iter().filter(|(_, covered)| covered.contains(&source));
            row["schedules"] = covering.map(|(name, _)| *name).collect();
        }
        row
    })
}

/// The images that pods run or nodes report, the largest first.
pub(super) fn images(scope: &Scope<'_>, search: &str) -> Value {
    let mut images = BTreeMap::<&str, ImageUse>::new();
    for pod in scope.list::<Pod>().into_iter().filter(|pod| !pod.is_terminal()) {
        for name in BTreeSet::from_iter(pod.spec.all_containers().map(|container| short(&container.image))) {
            images.entry(name).or_default().pods += 1;
        }
    }
    for image in scope
        .list::<Node>()
        .into_iter()
        .flat_map(|node| &node.status.images)
    {
        let has_tag = image.names.iter().any(|name| !name.contains('@'));
        for name in image.names.iter().map(|name| short(name)) {
            if images.contains_key(name) || scope.namespace.is_none() && !(has_tag && name.contains('@')) {
                let entry = images.entry(name).or_default();
                entry.nodes += 1;
                entry.bytes = image.size_bytes;
            }
        }
    }
    let mut rows = Vec::from_iter(images.into_iter().filter(|(name, _)| name.contains(search)));
    rows.sort_by_key(|(_, used)| Reverse(used.bytes));
    page(
        rows,
        |(name, used)| json!({ "name": name, "pods": used.pods, "nodes": used.nodes, "bytes": used.bytes }),
    )
}

fn sources(scope: &Scope<'_>, inventory: &Inventory<'_>, search: &str) -> Vec<Source> {
    let claims = inventory
        .claims
        .iter()
        .filter(|(key, claim)| !claim.is_home && scope.shows(Kind::PersistentVolumeClaim, &key.namespace))
        .map(|(key, _)| Source::Claim(key.clone()));
    let paths = inventory
        .paths
        .iter()
        .filter(|(path, used)| used.is_own && scope.shows(Kind::Pod, &path.namespace))
        .map(|(path, _)| Source::Path(path.clone()));
    claims
        .chain(paths)
        .filter(|source| source.to_string().to_lowercase().contains(search))
        .collect()
}

/// The data that each active schedule saves.
fn coverage<'a>(scope: &Scope<'a>, inventory: &Inventory<'_>) -> Vec<(&'a str, BTreeSet<Source>)> {
    let active = scope
        .list::<BackupSchedule>()
        .into_iter()
        .filter(|schedule| !schedule.spec.suspend);
    active
        .map(|schedule| {
            (
                schedule.metadata.name.as_str(),
                Coverage::of(inventory, &schedule.spec, &[]).sources,
            )
        })
        .collect()
}

/// An image's name without the parts that Docker implies.
fn short(name: &str) -> &str {
    let path = name
        .strip_prefix(skep_api::image::DEFAULT_REGISTRY)
        .and_then(|rest| rest.strip_prefix('/'));
    path.unwrap_or(name)
        .trim_start_matches("library/")
        .trim_end_matches(":latest")
}

fn space(space: Space) -> Value {
    json!({ "usedBytes": space.used_bytes, "freeBytes": space.free_bytes, "isFull": space.full_percent().is_some() })
}

fn page<T>(rows: Vec<T>, render: impl Fn(T) -> Value) -> Value {
    let total = rows.len();
    json!({ "total": total, "items": Vec::from_iter(rows.into_iter().take(ROWS_MAX).map(render)) })
}
