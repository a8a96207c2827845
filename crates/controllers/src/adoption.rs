//! Adoption: pods, replica sets and controller revisions without a controller get the owner whose selector matches them, and
//! are released when it no longer does.

use std::{borrow::Cow, sync::Arc};

use skep_admission::owners::controller_of;
use skep_api::{Kind, LabelSelector, Object, ObjectKey, ObjectMeta, OwnerReference, Resource, well_known};
use skep_state::{Change, State, StateEvent};

use crate::{Context, Controller, Reconciled, stateful_set};

/// Sets and removes owner references. Its keys are uids.
#[derive(Clone, Copy, Debug)]
pub(crate) struct AdoptionController;

impl Controller for AdoptionController {
    fn name(&self) -> &'static str {
        "adoption-controller"
    }

    fn wakes(&self, state: &State, event: &StateEvent) -> Vec<ObjectKey> {
        let Some(after) = event.after.as_deref() else {
            return Vec::new();
        };
        let mut keys = Vec::new();
        let retied = || event.before.as_deref().is_none_or(|old| tied(old) != tied(after));
        // Nearly all pods are created by their owner and stay with it.
        if !owner_kinds(event.kind).is_empty() && retied() && references(state, after).is_some() {
            keys.push(ObjectKey::cluster(&after.meta().uid));
        }
        // Only the selector of a ReplicationController can change.
        if let Some((kinds, selector)) = selects(after)
            && event
                .before
                .as_deref()
                .and_then(selects)
                .is_none_or(|(_, old)| old != selector)
        {
            let owned = state.owned_by(&after.meta().uid).map(|object| object.meta());
            keys.extend(owned.map(|meta| ObjectKey::cluster(&meta.uid)));
            let kinds = kinds.iter();
            let objects = kinds.flat_map(|kind| state.unmanaged(*kind, &event.key.namespace, &selector));
            let orphans = objects
                .map(|object| object.meta())
                .filter(|meta| !meta.is_deleting());
            keys.extend(orphans.map(|meta| ObjectKey::cluster(&meta.uid)));
        }
        keys
    }

    fn all(&self, state: &State) -> Vec<ObjectKey> {
        let kinds = [Kind::Pod, Kind::ReplicaSet, Kind::ControllerRevision].into_iter();
        let objects = kinds.flat_map(|kind| state.objects(kind, None));
        objects
            .filter(|object| references(state, object).is_some())
            .map(|object| ObjectKey::cluster(&object.meta().uid))
            .collect()
    }

    fn reconcile(&self, ctx: &Context<'_>, key: &ObjectKey) -> Reconciled {
        let mut result = Reconciled::default();
        let Some(object) = ctx.state.by_uid(&key.name) else {
            return result;
        };
        if let Some(references) = references(ctx.state, object) {
            let mut object = Object::clone(object);
            object.meta_mut().owner_references = references;
            track(object.meta_mut());
            result.changes.push(Change::update(object));
        }
        result
    }
}

/// A pod has the finalizer of jobs exactly while a job owns and counts it.
fn track(meta: &mut ObjectMeta) {
    let is_of_job = meta
        .controller()
        .is_some_and(|owner| owner.kind == Kind::Job.as_str());
    meta.finalizers
        .retain(|finalizer| finalizer != well_known::JOB_TRACKING);
    meta.finalizers
        .extend(is_of_job.then(|| well_known::JOB_TRACKING.to_owned()));
}

/// The owner references that the object should have; `None` if they are correct.
fn references(state: &State, object: &Object) -> Option<Vec<OwnerReference>> {
    let owner_kinds = owner_kinds(object.kind());
    let meta = object.meta();
    if owner_kinds.is_empty() || meta.is_deleting() {
        return None;
    }
    match meta.controller() {
        None => adopted(state, owner_kinds, object),
        Some(owner) if owner_kinds.iter().any(|kind| owner.kind == kind.as_str()) => {
            released(state, meta, owner)
        }
        Some(_) => None,
    }
}

/// The kinds of owners that select objects of this kind.
fn owner_kinds(kind: Kind) -> &'static [Kind] {
    match kind {
        Kind::Pod => &[
            Kind::ReplicaSet,
            Kind::ReplicationController,
            Kind::StatefulSet,
            Kind::DaemonSet,
            Kind::Job,
        ],
        Kind::ReplicaSet => &[Kind::Deployment],
        Kind::ControllerRevision => &[Kind::StatefulSet, Kind::DaemonSet],
        _ => &[],
    }
}

/// An owner's selector, and the kinds of objects that it selects.
fn selects(owner: &Object) -> Option<(&'static [Kind], Cow<'_, LabelSelector>)> {
    let kinds: &[Kind] = match owner {
        Object::ReplicaSet(_) | Object::ReplicationController(_) => &[Kind::Pod],
        Object::Job(job) => return Some((&[Kind::Pod], job.selector())),
        Object::Deployment(_) => &[Kind::ReplicaSet],
        Object::StatefulSet(_) | Object::DaemonSet(_) => &[Kind::Pod, Kind::ControllerRevision],
        _ => return None,
    };
    Some((kinds, owner.pod_selector()?))
}

/// True if the object's name is one that the owner gives.
fn is_called_after(owner: &Object, object: &Object) -> bool {
    let set = &owner.meta().name;
    let name = &object.meta().name;
    match (owner.kind(), object.kind()) {
        (Kind::StatefulSet, Kind::Pod) => stateful_set::ordinal(set, name).is_some(),
        (_, Kind::ControllerRevision) => name.rsplit_once('-').is_some_and(|(begin, _)| begin == set),
        _ => true,
    }
}

/// The fields that determine an object's owner.
fn tied(object: &Object) -> impl PartialEq + use<'_> {
    let meta = object.meta();
    (&meta.labels, &meta.owner_references, meta.is_deleting())
}

/// The references with the oldest matching owner added; `None` if there is none.
fn adopted(state: &State, owner_kinds: &[Kind], orphan: &Object) -> Option<Vec<OwnerReference>> {
    if matches!(orphan, Object::Pod(pod) if pod.is_terminal()) {
        return None;
    }
    let meta = orphan.meta();
    let may_adopt = |owner: &&Arc<Object>| {
        !owner.meta().is_deleting() && !has_ended(owner) && is_called_after(owner, orphan)
    };
    let owner = owner_kinds
        .iter()
        .flat_map(|kind| state.selecting(*kind, &meta.namespace, &meta.labels))
        .filter(may_adopt)
        .min_by_key(|owner| (owner.meta().creation_timestamp, &owner.meta().name))?;
    let mut references = meta.owner_references.clone();
    references.retain(|reference| reference.uid != owner.meta().uid);
    references.push(OwnerReference::controller_of(owner.kind(), owner.meta()));
    Some(references)
}

fn has_ended(owner: &Object) -> bool {
    matches!(owner, Object::Job(job) if job.end().is_some())
}

/// The references without an owner whose selector no longer matches; `None` if it matches, or the owner is being deleted.
fn released(state: &State, meta: &ObjectMeta, owner: &OwnerReference) -> Option<Vec<OwnerReference>> {
    let object = controller_of(state, meta)?;
    let (_, selector) = selects(object)?;
    if selector.matches(&meta.labels) || object.meta().is_deleting() {
        return None;
    }
    let others = meta
        .owner_references
        .iter()
        .filter(|reference| reference.uid != owner.uid);
    Some(others.cloned().collect())
}

/// True if the owner is new, and first adopts the matching objects without a controller.
pub(crate) fn is_awaited<R: Resource>(state: &State, owner: &R, observed_generation: i64) -> bool {
    let object = state.object(R::KIND, &owner.key());
    let Some((object, (kinds, selector))) = object.and_then(|object| Some((object, selects(object)?))) else {
        return false;
    };
    let orphans = kinds
        .iter()
        .flat_map(|kind| state.unmanaged(*kind, &object.meta().namespace, &selector));
    let mut orphans = orphans.filter(|orphan| {
        let has_ended = matches!(&***orphan, Object::Pod(pod) if pod.is_terminal());
        !has_ended && !orphan.meta().is_deleting() && is_called_after(object, orphan)
    });
    observed_generation == 0 && orphans.next().is_some()
}

/// The keys of the owners that [`waiting_for`] returns.
pub(crate) fn new_owners(state: &State, event: &StateEvent, kind: Kind) -> Vec<ObjectKey> {
    waiting_for(state, event, kind).map(|owner| owner.key()).collect()
}

/// The owners of this kind that may have been waiting for an object to be adopted, deleted or released, and can continue
/// now.
pub(crate) fn waiting_for<'a>(
    state: &'a State,
    event: &'a StateEvent,
    kind: Kind,
) -> impl Iterator<Item = &'a Arc<Object>> + use<'a> {
    let orphan = |object: &&Object| object.meta().controller().is_none() && !object.meta().is_deleting();
    let was = event.before.as_deref().filter(orphan);
    let is = event.after.as_deref().filter(orphan);
    let left = was.filter(|_| is.is_none());
    left.into_iter().flat_map(move |object| {
        let meta = object.meta();
        state.selecting(kind, &meta.namespace, &meta.labels)
    })
}
