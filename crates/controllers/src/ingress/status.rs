//! The addresses of Ingresses: those of the nodes that serve them.

use skep_admission::plugins::ingress::serves;
use skep_api::{Ingress, IngressClass, Kind, ObjectKey, Resource};
use skep_state::{State, StateEvent};

use crate::{
    Context, Controller, EventNote, Reconciled, events,
    load_balancer::{foreign, nodes},
    pods::versions,
};

const NAME: &str = "ingress-status-controller";

/// Keeps the status of Ingresses.
#[derive(Clone, Copy, Debug)]
pub(crate) struct IngressController;

impl Controller for IngressController {
    fn name(&self) -> &'static str {
        NAME
    }

    fn kind(&self) -> Option<Kind> {
        Some(Kind::Ingress)
    }

    fn wakes(&self, state: &State, event: &StateEvent) -> Vec<ObjectKey> {
        match versions::<Ingress>(event) {
            Some((_, after)) => after.map(Resource::key).into_iter().collect(),
            None if event.kind == Kind::IngressClass || nodes::concerns(event) => self.all(state),
            None if nodes::may_take_from_ingresses(state, event) => self.all(state),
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
        let addresses = &mut status.load_balancer.ingress;
        let publisher = foreign::publisher(&ingress.metadata).filter(|_| !addresses.is_empty());
        match (serves(ctx.state, ingress), publisher) {
            (true, Some(publisher)) if !names_skep(ctx.state, ingress) => {
                let note = foreign::note(ingress, NAME, publisher);
                result
                    .events
                    .extend((!events::is_recorded(ctx.state, &note)).then_some(note));
            }
            (true, _) => {
                *addresses = nodes::serving(ctx.state);
                let note = nodes::taken_from_ingresses(ctx.state).map(|(port, holder)| {
                    let message = format!("port {port} of the nodes belongs to Service {holder}: give that another port, or add an AddressPool");
                    EventNote::warning(ingress, NAME, "PortTaken", message)
                });
                result
                    .events
                    .extend(note.filter(|note| !events::is_recorded(ctx.state, note)));
            }
            (false, Some(_)) => {}
            (false, None) => addresses.retain(|one| !nodes::has_address(ctx.state, &one.ip)),
        }
        if status != ingress.status {
            result.changes.push(foreign::update_status(Ingress {
                status,
                ..ingress.clone()
            }));
        }
        result
    }
}

/// True if the Ingress names a class of skep's own. Other controllers may serve one without a class, or with that of ingress-nginx.
fn names_skep(state: &State, ingress: &Ingress) -> bool {
    let class = ingress
        .class()
        .and_then(|name| state.get::<IngressClass>(&ObjectKey::cluster(name)));
    class.is_some_and(|class| class.spec.controller == IngressClass::CONTROLLER)
}
