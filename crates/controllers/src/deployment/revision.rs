//! Revisions: finds or creates the replica set of the current template, and numbers it.

pub(crate) use skep_admission::well_known::POD_TEMPLATE_HASH;
use skep_api::{
    Deployment, Kind, ObjectMeta, OwnerReference, ReplicaSet, ReplicaSetSpec, ReplicaSetStatus, StringMap,
};

use super::{
    bounds::Bounds,
    scaling,
    sets::{SetView, Sets},
};
use crate::{
    Context,
    revisions::{FreeName, free_name},
    rollout::is_inherited,
};

pub(super) const REVISION: &str = "deployment.kubernetes.io/revision";
const REVISION_HISTORY: &str = "deployment.kubernetes.io/revision-history";

/// The longest revision history in characters; older entries are cut.
const HISTORY_CHARS_MAX: usize = 2000;

/// Updates the revision annotations of the new set, if it exists, and of the deployment.
pub(super) fn follow(deployment: &mut Deployment, sets: &mut Sets<'_>) {
    let newest = next_number(sets);
    let Some(new) = &mut sets.new else { return };
    if new.before.is_some() {
        copy_annotations(deployment, &mut new.set);
        raise_revision(&mut new.set, newest);
        new.set.spec.min_ready_seconds = deployment.spec.min_ready_seconds;
        // kubectl finds the current set by comparing the templates letter for letter.
        new.set.spec.template.spec = deployment.spec.template.spec.clone();
    }
    let revision = number(&new.set).to_string();
    if deployment.metadata.annotations.get(REVISION) != Some(&revision) {
        deployment
            .metadata
            .annotations
            .insert(REVISION.to_owned(), revision);
    }
}

/// As [`follow`]; creates the replica set if it does not exist, without pods.
pub(super) fn follow_or_create<'a>(ctx: &Context<'a>, deployment: &mut Deployment, sets: &mut Sets<'a>) {
    if sets.new.is_none() {
        let newest = next_number(sets);
        let set = new_set(ctx, deployment, newest);
        let view = SetView::to_create(ctx, set);
        sets.new = Some(view);
    }
    follow(deployment, sets);
}

/// The name that the replica set of the current template has, or will get.
pub(super) fn name(ctx: &Context<'_>, deployment: &Deployment, sets: &Sets<'_>) -> String {
    match &sets.new {
        Some(new) => new.set.metadata.name.clone(),
        None => {
            free_name(
                ctx.state,
                Kind::ReplicaSet,
                &deployment.metadata,
                &deployment.spec.template,
            )
            .name
        }
    }
}

/// The number after the highest of the old sets.
fn next_number(sets: &Sets<'_>) -> i64 {
    let highest = sets.old.iter().map(|view| number(&view.set)).max();
    highest.unwrap_or(0).saturating_add(1)
}

/// The set's revision; 0 if it has none.
pub(super) fn number(set: &ReplicaSet) -> i64 {
    set.metadata
        .annotations
        .get(REVISION)
        .and_then(|text| text.parse().ok())
        .unwrap_or(0)
}

fn new_set(ctx: &Context<'_>, deployment: &Deployment, revision: i64) -> ReplicaSet {
    let spec = &deployment.spec;
    let FreeName { name, hash, .. } =
        free_name(ctx.state, Kind::ReplicaSet, &deployment.metadata, &spec.template);
    let mut template = spec.template.clone();
    template
        .metadata
        .labels
        .insert(POD_TEMPLATE_HASH.to_owned(), hash.clone());
    let mut selector = spec.selector.clone();
    selector.match_labels.insert(POD_TEMPLATE_HASH.to_owned(), hash);
    let metadata = ObjectMeta {
        name,
        namespace: deployment.metadata.namespace.clone(),
        labels: template.metadata.labels.clone(),
        annotations: StringMap::from([(REVISION.to_owned(), revision.to_string())]),
        owner_references: vec![OwnerReference::controller_of(
            Kind::Deployment,
            &deployment.metadata,
        )],
        ..ObjectMeta::default()
    };
    let spec = ReplicaSetSpec {
        replicas: 0,
        min_ready_seconds: spec.min_ready_seconds,
        selector,
        template,
    };
    let mut set = ReplicaSet {
        metadata,
        spec,
        status: ReplicaSetStatus::default(),
    };
    copy_annotations(deployment, &mut set);
    scaling::note_size(deployment, &Bounds::of(deployment), &mut set);
    set
}

/// Copies the deployment's annotations, such as `kubernetes.io/change-cause`, to the set; the set's own are kept.
fn copy_annotations(deployment: &Deployment, set: &mut ReplicaSet) {
    for (key, value) in &deployment.metadata.annotations {
        let own = key.starts_with("deployment.kubernetes.io/") || !is_inherited(key);
        if !own && set.metadata.annotations.get(key) != Some(value) {
            set.metadata.annotations.insert(key.clone(), value.clone());
        }
    }
}

/// Gives the current set the highest revision number; if it is reused, its old number is added to its history.
fn raise_revision(set: &mut ReplicaSet, newest: i64) {
    let old = number(set);
    if old >= newest {
        return;
    }
    let annotations = &mut set.metadata.annotations;
    if let Some(old) = annotations.insert(REVISION.to_owned(), newest.to_string()) {
        let history = annotations.entry(REVISION_HISTORY.to_owned()).or_default();
        if !history.is_empty() {
            history.push(',');
        }
        history.push_str(&old);
        while history.len() > HISTORY_CHARS_MAX {
            let end = history.find(',').map_or(history.len(), |comma| comma + 1);
            history.drain(..end);
        }
    }
}
