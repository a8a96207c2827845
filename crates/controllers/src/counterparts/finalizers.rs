//! Removes the finalizers of a program that is gone from the objects that are being deleted.

use skep_api::{Counterpart, Object, ObjectKey};
use skep_state::{Handover, State, StateEvent};

use crate::{Context, Controller, Reconciled, garbage::without_finalizer};

/// Reconciles by uid, as the objects are of any kind.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LeftFinalizers;

impl Controller for LeftFinalizers {
    fn name(&self) -> &'static str {
        "counterpart-finalizer-controller"
    }

    fn wakes(&self, state: &State, event: &StateEvent) -> Vec<ObjectKey> {
        if event.kind == skep_api::Kind::Namespace && Handover::concerns(event) {
            return self.all(state);
        }
        Vec::from_iter(event.after.as_deref().and_then(|object| key(state, object)))
    }

    fn all(&self, state: &State) -> Vec<ObjectKey> {
        state
            .all_objects()
            .filter_map(|object| key(state, object))
            .collect()
    }

    fn reconcile(&self, ctx: &Context<'_>, key: &ObjectKey) -> Reconciled {
        let object = ctx.state.by_uid(&key.name);
        let change = object.and_then(|object| Some(without_finalizer(object, left(ctx.state, object)?)));
        Reconciled {
            changes: Vec::from_iter(change),
            ..Reconciled::default()
        }
    }
}

fn key(state: &State, object: &Object) -> Option<ObjectKey> {
    left(state, object).map(|_| ObjectKey::cluster(&object.meta().uid))
}

fn left<'a>(state: &State, object: &'a Object) -> Option<&'a str> {
    let meta = Some(object.meta()).filter(|meta| meta.is_deleting())?;
    meta.finalizers.iter().map(String::as_str).find(|name| {
        let mut programs = Counterpart::ALL.into_iter();
        programs.any(|one| one.finalizers().contains(name) && !state.is_handed_over(one))
    })
}
