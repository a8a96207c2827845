//! Garbage collection of dependents by owner uid.

use std::collections::BTreeSet;

use skep_admission::owners::{Presence, may_own};
use skep_api::{Object, ObjectKey, ObjectMeta, OwnerReference, marks::LACKS_OWNERS};
use skep_state::{
    Change, DeleteOptions, FOREGROUND_FINALIZER, ORPHAN_FINALIZER, Precondition, Propagation, State,
    StateEvent,
};

use crate::{Context, Controller, Reconciled};

/// The most dependents handled in one pass; the next one continues.
const DEPENDENTS_PER_PASS_MAX: usize = 500;

/// Deletes objects whose owners are all known to be gone, and implements the finalizers of foreground deletion and orphaning. Its keys
/// are uids of existing objects or of deleted owners.
#[derive(Clone, Copy, Debug)]
pub(crate) struct GarbageCollector;

impl Controller for GarbageCollector {
    fn name(&self) -> &'static str {
        "garbage-collector-controller"
    }

    fn wakes(&self, state: &State, event: &StateEvent) -> Vec<ObjectKey> {
        let before = event.before.as_deref();
        let after = event.after.as_deref();
        let mut uids = Vec::new();
        match (before, after) {
            (Some(gone), None) => uids.push(&gone.meta().uid),
            (before, Some(after)) => {
                let owners = &after.meta().owner_references;
                let retied = before.is_none_or(|before| {
                    before.meta().owner_references != *owners || awaits_owners(before.meta())
                });
                // If an owner is deleted later, its own event wakes the key.
                if (retied && owners.iter().any(|owner| is_gone(state, after.meta(), owner)))
                    || is_held(after.meta())
                {
                    uids.push(&after.meta().uid);
                }
            }
            (None, None) => {}
        }
        // Owners of a kind that is served from now on can be looked up.
        if let Some(Object::CustomResourceDefinition(definition)) = after
            && before.is_none_or(|before| before.meta().generation != definition.metadata.generation)
        {
            let is_of_kind = |owner: &OwnerReference| owner.kind == definition.spec.names.kind;
            let metas = state.all_objects().map(|object| object.meta());
            let dependents = metas.filter(|meta| meta.owner_references.iter().any(is_of_kind));
            uids.extend(dependents.map(|meta| &meta.uid));
        }
        // An owner that waits for its dependents is checked again when one is deleted or released.
        let owners = before
            .into_iter()
            .flat_map(|object| &object.meta().owner_references);
        uids.extend(
            owners
                .map(|owner| &owner.uid)
                .filter(|uid| state.by_uid(uid).is_some_and(|owner| is_held(owner.meta()))),
        );
        uids.into_iter().map(ObjectKey::cluster).collect()
    }

    fn all(&self, state: &State) -> Vec<ObjectKey> {
        state
            .all_objects()
            .map(|object| object.meta())
            .filter(|meta| !meta.owner_references.is_empty() || is_held(meta))
            .map(|meta| ObjectKey::cluster(&meta.uid))
            .collect()
    }

    fn reconcile(&self, ctx: &Context<'_>, key: &ObjectKey) -> Reconciled {
        let mut result = Reconciled::default();
        match ctx.state.by_uid(&key.name) {
            Some(object) => {
                result.changes.extend(without_owners(ctx.state, object, None));
                if has_finalizer(object.meta(), ORPHAN_FINALIZER) {
                    orphan_dependents(ctx.state, object, &mut result);
                } else if has_finalizer(object.meta(), FOREGROUND_FINALIZER) {
                    delete_dependents_first(ctx.state, object, &mut result);
                }
            }
            None => {
                let dependents = ctx.state.owned_by(&key.name);
                let changes =
                    dependents.filter_map(|object| without_owners(ctx.state, object, Some(&key.name)));
                result.changes.extend(changes.take(DEPENDENTS_PER_PASS_MAX));
            }
        }
        if result.changes.len() >= DEPENDENTS_PER_PASS_MAX {
            result.again_in = Some(std::time::Duration::ZERO);
        }
        result
    }
}

/// A restore creates an operator's object after its dependents, so that the operator finds all of them.
fn awaits_owners(meta: &ObjectMeta) -> bool {
    meta.annotations.contains_key(LACKS_OWNERS)
}

/// True for an owner that is being deleted and waits for its dependents.
fn is_held(meta: &ObjectMeta) -> bool {
    meta.is_deleting() && (has_finalizer(meta, FOREGROUND_FINALIZER) || has_finalizer(meta, ORPHAN_FINALIZER))
}

fn has_finalizer(meta: &ObjectMeta, name: &str) -> bool {
    meta.is_deleting() && meta.finalizers.iter().any(|finalizer| finalizer == name)
}

/// Deletes an object without remaining owners; otherwise removes the references to deleted ones. `deleted` is the uid of an
/// object whose deletion was seen: it is gone even if its definition has followed it.
fn without_owners(state: &State, object: &Object, deleted: Option<&str>) -> Option<Change> {
    let meta = object.meta();
    if meta.owner_references.is_empty() || meta.is_deleting() || awaits_owners(meta) {
        return None;
    }
    let deleted = deleted.filter(|_| !meta.namespace.is_empty());
    let (gone, remaining): (Vec<&OwnerReference>, Vec<&OwnerReference>) = meta
        .owner_references
        .iter()
        .partition(|owner| deleted == Some(owner.uid.as_str()) || is_gone(state, meta, owner));
    if gone.is_empty() {
        return None;
    }
    if remaining.is_empty() {
        return Some(delete_unchanged(object, DeleteOptions::default()));
    }
    let owners = remaining.into_iter().cloned().collect();
    Some(with_owners(object, owners))
}

/// Somebody may have just given the object another owner, or taken its owner away in order to keep it. Pods are exempt: their
/// node and their Job write them at the same time, which would delay each deletion.
fn delete_unchanged(object: &Object, options: DeleteOptions) -> Change {
    if matches!(object, Object::Pod(_)) {
        return Change::delete(object, options);
    }
    Change {
        only_if: Precondition::of(object),
        ..Change::delete(object, options)
    }
}

fn is_gone(state: &State, dependent: &ObjectMeta, owner: &OwnerReference) -> bool {
    Presence::of(state, dependent, owner) == Presence::Gone
}

fn with_owners(object: &Object, owners: Vec<OwnerReference>) -> Change {
    let mut object = object.clone();
    object.meta_mut().owner_references = owners;
    Change::update(object)
}

/// Removes the dependents' owner references, then the owner's finalizer.
fn orphan_dependents(state: &State, owner: &Object, result: &mut Reconciled) {
    let uid = &owner.meta().uid;
    let mut dependents = state.owned_by(uid).take(DEPENDENTS_PER_PASS_MAX).peekable();
    if dependents.peek().is_none() {
        return result.changes.push(without_finalizer(owner, ORPHAN_FINALIZER));
    }
    for dependent in dependents {
        let others = dependent
            .meta()
            .owner_references
            .iter()
            .filter(|reference| reference.uid != *uid);
        result
            .changes
            .push(with_owners(dependent, others.cloned().collect()));
    }
}

/// Deletes the dependents, and removes the owner's finalizer once none is left that blocks it. A dependent with another
/// remaining owner only loses this reference.
fn delete_dependents_first(state: &State, owner: &Object, result: &mut Reconciled) {
    let uid = &owner.meta().uid;
    let waiting = waiting_for(state, owner.meta());
    let mut blocked = false;
    for dependent in state.owned_by(uid) {
        let meta = dependent.meta();
        // A dependent that itself waits for the owner closes a cycle.
        if !may_own(owner.meta(), meta) || waiting.contains(meta.uid.as_str()) {
            continue;
        }
        let (mine, others): (Vec<_>, Vec<_>) = meta
            .owner_references
            .iter()
            .partition(|reference| reference.uid == *uid);
        blocked |= mine.iter().any(|reference| reference.blocks_deletion());
        if meta.is_deleting() || result.changes.len() >= DEPENDENTS_PER_PASS_MAX {
            continue;
        }
        if others.iter().any(|other| !is_gone(state, meta, other)) {
            result
                .changes
                .push(with_owners(dependent, others.into_iter().cloned().collect()));
        } else {
            let propagation = match state.owned_by(&meta.uid).next() {
                Some(_) => Propagation::Foreground,
                None => Propagation::Background,
            };
            let options = DeleteOptions {
                propagation,
                ..DeleteOptions::default()
            };
            result.changes.push(delete_unchanged(dependent, options));
        }
    }
    if !blocked {
        result
            .changes
            .push(without_finalizer(owner, FOREGROUND_FINALIZER));
    }
}

/// The uids of the direct and indirect owners whose foreground deletion waits for the object.
fn waiting_for<'a>(state: &'a State, object: &'a ObjectMeta) -> BTreeSet<&'a str> {
    let mut waiting = BTreeSet::new();
    let mut next = vec![object];
    while let Some(dependent) = next.pop() {
        let blocked = dependent
            .owner_references
            .iter()
            .filter(|owner| owner.blocks_deletion());
        for owner in blocked.filter_map(|owner| state.by_uid(&owner.uid)) {
            let owner = owner.meta();
            if may_own(owner, dependent)
                && has_finalizer(owner, FOREGROUND_FINALIZER)
                && waiting.insert(owner.uid.as_str())
            {
                next.push(owner);
            }
        }
    }
    waiting
}

pub(crate) fn without_finalizer(object: &Object, name: &str) -> Change {
    let mut object = object.clone();
    object.meta_mut().finalizers.retain(|finalizer| finalizer != name);
    Change::update(object)
}
