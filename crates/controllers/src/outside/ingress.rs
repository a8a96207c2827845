//! The addresses of Ingresses: those of the nodes that serve them.

use skep_api::{Ingress, IngressClass, Kind, ObjectKey, Resource};
use skep_state::{Change, State, StateEvent};

use super::nodes;
use crate::{Context, Controller, Reconciled, pods::versions};

/// Keeps the status of Ingresses.
#[derive(Clone, Copy, Debug)]
pub(crate) struct IngressController;

impl Controller for IngressController {
    fn name(&self) -> &'static str {
        "ingress-status-controller"
    }

    fn kind(&self) -> Option<Kind> {
        Some(Kind::Ingress)
    }

    fn wakes(&self, state: &State, event: &StateEvent) -> Vec<ObjectKey> {
        match versions::<Ingress>(event) {
            Some((_, after)) => after.map(Resource::key).into_iter().collect(),
            None if event.kind == Kind::IngressClass || nodes::concerns(event) => self.all(state),
            None => Vec::new(),
        }
    }

    fn all(&self, state: &State) -> Vec<ObjectKey> {
        state.list::<Ingress>(None).map(Resource::key).collect()
    }

    fn reconcile(&self, ctx: &Context<'_>, key: &ObjectKey) -> Reconciled {
        let mut result = Reconciled::default();
        let Some(ingress) = ctx.state.get::<Ingress>(key) else {
            return result;
        };
        let mut status = ingress.status.clone();
        status.load_balancer.ingress = if serves(ctx.state, ingress) {
            nodes::serving(ctx.state)
        } else {
            Vec::new()
        };
        if status != ingress.status {
            result.changes.push(Change::update_status(Ingress {
                status,
                ..ingress.clone()
            }));
        }
        result
    }
}

/// True where skep serves the Ingress.
pub fn serves(state: &State, ingress: &Ingress) -> bool {
    IngressClass::serves(ingress.class(), state.list(None))
}
