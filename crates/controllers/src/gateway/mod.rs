//! The Gateway API: conditions of classes, Gateways, routes and policies, and the Service that gives a Gateway its address.

mod class;
mod conditions;
mod routes;
mod service;
mod status;
mod warnings;

use std::time::Duration;

use skep_api::{ObjectKey, custom::GATEWAYS_SINCE};
use skep_net_gateway::{GatewayKind, Name};
use skep_state::{State, StateEvent};

pub(crate) use self::warnings::{route_problems, warnings};
use crate::{
    Context, Controller, Reconciled,
    load_balancer::{foreign, nodes},
};

pub(crate) const NAME: &str = "gateway-controller";

/// Counting the routes of a Gateway reads all routes, and each of their statuses wakes it.
const GATEWAY_REST: Duration = Duration::from_millis(500);

/// Reconciles all kinds of the Gateway API. Its keys are those of [`Name::to_key`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct GatewayController;

impl Controller for GatewayController {
    fn name(&self) -> &'static str {
        NAME
    }

    fn wakes(&self, state: &State, event: &StateEvent) -> Vec<ObjectKey> {
        if nodes::concerns(event) {
            let gateways = GatewayKind::Gateway.list(state, None);
            return gateways
                .map(|one| GatewayKind::Gateway.named(one.metadata.key()).to_key())
                .collect();
        }
        skep_net_gateway::affected(state, event)
            .iter()
            .map(Name::to_key)
            .collect()
    }

    fn all(&self, state: &State) -> Vec<ObjectKey> {
        let names = skep_net_gateway::all(state)
            .into_iter()
            .chain(class::missing(state));
        names.map(|name| name.to_key()).collect()
    }

    fn reconcile(&self, ctx: &Context<'_>, key: &ObjectKey) -> Reconciled {
        let mut result = Reconciled::default();
        let Some(name) = Name::from_key(key).filter(|_| ctx.state.format() >= GATEWAYS_SINCE) else {
            return result;
        };
        let Some(object) = name.get(ctx.state) else {
            result.changes.extend(class::create(ctx.state, &name));
            return result;
        };
        let status = match name.kind {
            _ if object.metadata.is_deleting() => None,
            GatewayKind::GatewayClass => class::status(ctx, object),
            GatewayKind::Gateway => {
                result.rest = GATEWAY_REST;
                status::reconcile(ctx, object, &mut result.changes)
            }
            GatewayKind::BackendTlsPolicy => routes::policy_status(ctx, object),
            _ => routes::route_status(ctx, object),
        };
        if let Some(status) = status.filter(|status| Some(status) != object.field("status")) {
            let mut object = object.clone();
            object.fields.insert("status".to_owned(), status);
            result.changes.push(foreign::update_status(object));
        }
        result
    }
}
