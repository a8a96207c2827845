//! `dependsOn`: whether a revision has to wait for other applications.
//!
//! The messages are read by those who may see the waiting application. Of another namespace, they name only the applications
//! that it names itself.

use std::collections::{BTreeMap, VecDeque, btree_map::Entry};

use skep_api::{Application, ObjectKey, Resource, health::Health};

use crate::{
    revision::{short_revision, tree_revision},
    sync_condition::{Reason, SyncCondition},
};

/// The reason why `app` may not install this revision yet. `find` looks an application up.
pub fn unmet_dependency<'a>(
    app: &Application,
    revision: &str,
    find: &dyn Fn(&ObjectKey) -> Option<&'a Application>,
) -> Option<SyncCondition> {
    let misconfigured =
        |problem: String| Some(Reason::Misconfigured.with(format!("spec.source.dependsOn: {problem}")));
    let awaited_by = |app: &Application| [awaited(app, find), app.children().collect()].concat();
    let dependencies = awaited(app, find);
    if let Some(cycle) = path(dependencies.clone(), &app.key(), |key| find(key).map(awaited_by)) {
        let cycle = describe_cycle(app, &cycle);
        return misconfigured(format!(
            "these applications wait for each other: {cycle}; remove one dependency"
        ));
    }
    if let Some(key) = dependencies.iter().find(|key| find(key).is_none()) {
        return misconfigured(format!(
            "there is no application {} in {}",
            key.name, key.namespace
        ));
    }
    if let Some(other) = dependencies
        .iter()
        .filter_map(find)
        .find(|other| other.is_dropped())
    {
        return misconfigured(format!(
            "{} is dropped by its parent: remove the dependency, or bring that application back",
            other.key()
        ));
    }
    dependencies.iter().filter_map(find).find_map(|other| {
        let shares_revisions = shares_revisions(app, other);
        let installed = other.status.source.as_ref().map_or("", |status| &status.revision);
        let is_met = if shares_revisions {
            // Then it does not matter whether the link is up.
            tree_revision(installed) == tree_revision(revision) && other.overall_health() == Health::Healthy
        } else {
            other.is_ready() && other.spec.deployed().is_some()
        };
        let when = if shares_revisions { " at this revision" } else { "" };
        let revision = short_revision(revision);
        let message = format!(
            "{revision} waits until {} is synced and healthy{when}",
            other.key()
        );
        (!is_met).then(|| Reason::DependencyNotReady.with(message))
    })
}

/// The dependencies without the application's ancestors, which are healthy only after it.
fn awaited<'a>(app: &Application, find: &dyn Fn(&ObjectKey) -> Option<&'a Application>) -> Vec<ObjectKey> {
    let children = |key: &ObjectKey| find(key).map(|app| Vec::from_iter(app.children()));
    let is_ancestor =
        |key: &ObjectKey| path(children(key).unwrap_or_default(), &app.key(), children).is_some();
    app.dependencies().filter(|key| !is_ancestor(key)).collect()
}

/// Breadth-first search: the shortest path from one of `starts` to `goal`, with both ends.
fn path(
    starts: Vec<ObjectKey>,
    goal: &ObjectKey,
    next: impl Fn(&ObjectKey) -> Option<Vec<ObjectKey>>,
) -> Option<Vec<ObjectKey>> {
    let mut predecessors: BTreeMap<ObjectKey, Option<ObjectKey>> = BTreeMap::new();
    let mut queue = VecDeque::from_iter(starts.into_iter().map(|key| (key, None)));
    while let Some((key, predecessor)) = queue.pop_front() {
        let Entry::Vacant(entry) = predecessors.entry(key.clone()) else {
            continue;
        };
        entry.insert(predecessor);
        if key == *goal {
            let mut path = Vec::from_iter(std::iter::successors(Some(key), |key| predecessors[key].clone()));
            path.reverse();
            return Some(path);
        }
        queue.extend(
            next(&key)
                .into_iter()
                .flatten()
                .map(|next| (next, Some(key.clone()))),
        );
    }
    None
}

fn describe_cycle(app: &Application, cycle: &[ObjectKey]) -> String {
    let mut names = vec![app.metadata.name.clone()];
    for (index, key) in cycle.iter().enumerate() {
        if key.namespace == app.metadata.namespace {
            names.push(key.name.clone());
        } else if index == 0 {
            names.push(key.to_string());
        } else if names.last().is_some_and(|last| last != "...") {
            names.push("...".to_owned());
        }
    }
    names.join(" -> ")
}

/// True if both follow the same reference of one repository, the same artifact, or the snapshots of one bundle.
fn shares_revisions(app: &Application, other: &Application) -> bool {
    let sources = app.spec.source.as_ref().zip(other.spec.source.as_ref());
    sources.is_some_and(|(own, other)| {
        if !own.snapshot.is_empty() && !other.snapshot.is_empty() {
            // The parent of the other may not have handed the new snapshot down yet.
            let installed = app.status.source.as_ref().map(|status| &status.revision);
            return other.snapshot == own.snapshot || Some(&other.snapshot) == installed;
        }
        own.has_tree()
            && own.git == other.git
            && own.oci == other.oci
            && own.snapshot.is_empty()
            && other.snapshot.is_empty()
    })
}
