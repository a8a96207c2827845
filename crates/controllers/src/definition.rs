//! Deletion of a CustomResourceDefinition: its objects are deleted first.

use std::time::Duration;

use skep_api::{CustomResourceDefinition, Kind, Object, ObjectKey};
use skep_state::{Change, DeleteOptions, State, StateEvent};

use crate::{Context, Controller, Reconciled, garbage::without_finalizer};

const FINALIZER: &str = CustomResourceDefinition::CLEANUP_FINALIZER;

/// The most objects deleted in one pass; the next one continues.
const OBJECTS_PER_PASS_MAX: usize = 500;

/// Deletes the objects of definitions that are being deleted, then removes the definitions' finalizer.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DefinitionController;

impl Controller for DefinitionController {
    fn name(&self) -> &'static str {
        "custom-resource-definition-controller"
    }

    fn kind(&self) -> Option<Kind> {
        Some(Kind::CustomResourceDefinition)
    }

    fn wakes(&self, state: &State, event: &StateEvent) -> Vec<ObjectKey> {
        let key = match event.kind {
            Kind::CustomResourceDefinition => ObjectKey::clone(&event.key),
            Kind::Custom(_) if event.after.is_none() => ObjectKey::cluster(event.kind.qualified()),
            _ => return Vec::new(),
        };
        terminating(state, &key).map(Object::key).into_iter().collect()
    }

    fn all(&self, state: &State) -> Vec<ObjectKey> {
        let keys = state
            .objects(Kind::CustomResourceDefinition, None)
            .map(|object| object.key());
        keys.filter(|key| terminating(state, key).is_some()).collect()
    }

    fn reconcile(&self, ctx: &Context<'_>, key: &ObjectKey) -> Reconciled {
        let mut result = Reconciled::default();
        let Some(definition) = terminating(ctx.state, key) else {
            return result;
        };
        let kind = ctx.state.catalog().defined_by(&key.name);
        let Some(kind) = kind.filter(|kind| ctx.state.count(*kind) > 0) else {
            result.changes.push(without_finalizer(definition, FINALIZER));
            return result;
        };
        let mut undeleted = ctx
            .state
            .objects(kind, None)
            .filter(|object| !object.meta().is_deleting());
        let deletions = undeleted.by_ref().take(OBJECTS_PER_PASS_MAX);
        result
            .changes
            .extend(deletions.map(|object| Change::delete(object, DeleteOptions::default())));
        result.again_in = undeleted.next().map(|_| Duration::ZERO);
        result
    }
}

/// The definition, if it is being deleted and waits for its objects.
fn terminating<'a>(state: &'a State, key: &ObjectKey) -> Option<&'a Object> {
    let definition: &Object = state.object(Kind::CustomResourceDefinition, key)?;
    let meta = definition.meta();
    (meta.is_deleting() && meta.finalizers.iter().any(|name| name == FINALIZER)).then_some(definition)
}
