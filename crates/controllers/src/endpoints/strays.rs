//! Deletes the EndpointSlices of skep's controllers that have lost their owner, as those that Velero restores have. They would
//! send connections to the addresses of another cluster.

use skep_api::{EndpointSlice, Kind, Object, ObjectKey, Service};
use skep_state::{Change, DeleteOptions, Precondition, State, StateEvent};

use super::{mirror, slices};
use crate::{Context, Controller, Reconciled, gateway};

const MANAGERS: [&str; 3] = [slices::MANAGER, mirror::MANAGER, gateway::NAME];

#[derive(Clone, Copy, Debug)]
pub(crate) struct StraySliceController;

impl Controller for StraySliceController {
    fn name(&self) -> &'static str {
        "endpointslice-controller"
    }

    fn kind(&self) -> Option<Kind> {
        Some(Kind::EndpointSlice)
    }

    fn wakes(&self, state: &State, event: &StateEvent) -> Vec<ObjectKey> {
        match event.kind {
            Kind::EndpointSlice => strays(state, event.after.as_deref().into_iter()),
            Kind::Service if event.before.is_none() => strays(
                state,
                state
                    .objects(Kind::EndpointSlice, Some(&event.key.namespace))
                    .map(AsRef::as_ref),
            ),
            _ => Vec::new(),
        }
    }

    fn all(&self, state: &State) -> Vec<ObjectKey> {
        strays(state, state.objects(Kind::EndpointSlice, None).map(AsRef::as_ref))
    }

    fn reconcile(&self, ctx: &Context<'_>, key: &ObjectKey) -> Reconciled {
        let stray = ctx
            .state
            .object(Kind::EndpointSlice, key)
            .filter(|slice| is_stray(ctx.state, slice));
        let deletion = stray.map(|slice| Change {
            only_if: Precondition::of(slice),
            ..Change::delete(slice, DeleteOptions::default())
        });
        Reconciled {
            changes: Vec::from_iter(deletion),
            ..Reconciled::default()
        }
    }
}

fn strays<'a>(state: &State, slices: impl Iterator<Item = &'a Object>) -> Vec<ObjectKey> {
    slices
        .filter(|slice| is_stray(state, slice))
        .map(Object::key)
        .collect()
}

/// As in Kubernetes, a slice stays while its Service does not exist, or has no endpoints that the slice's controller keeps.
fn is_stray(state: &State, slice: &Object) -> bool {
    let meta = slice.meta();
    let label = |key: &str| meta.labels.get(key).map_or("", String::as_str);
    let manager = label(EndpointSlice::MANAGED_BY);
    if meta.controller().is_some() || meta.is_deleting() || !MANAGERS.contains(&manager) {
        return false;
    }
    let service = state.get::<Service>(&ObjectKey::new(
        &meta.namespace,
        label(EndpointSlice::SERVICE_NAME),
    ));
    service.is_some_and(|service| manager != slices::MANAGER || !service.spec.selector.is_empty())
}
