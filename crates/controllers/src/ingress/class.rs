//! The class that Ingresses have where nobody has made any.

use skep_api::{Ingress, IngressClass, IngressClassSpec, Kind, ObjectKey, ObjectMeta, Resource};
use skep_state::{Change, State, StateEvent};

use crate::{Context, Controller, Reconciled};

/// The name of the class, which is the controller's only key.
const CLASS: &str = "skep";

/// Makes a default IngressClass once there is an Ingress and no class.
#[derive(Clone, Copy, Debug)]
pub(crate) struct IngressClassController;

impl Controller for IngressClassController {
    fn name(&self) -> &'static str {
        "ingress-class-controller"
    }

    fn kind(&self) -> Option<Kind> {
        Some(Kind::IngressClass)
    }

    fn wakes(&self, state: &State, event: &StateEvent) -> Vec<ObjectKey> {
        match event.kind {
            Kind::Ingress | Kind::IngressClass => self.all(state),
            _ => Vec::new(),
        }
    }

    fn all(&self, state: &State) -> Vec<ObjectKey> {
        if is_missing(state) {
            vec![ObjectKey::cluster(CLASS)]
        } else {
            Vec::new()
        }
    }

    fn reconcile(&self, ctx: &Context<'_>, _: &ObjectKey) -> Reconciled {
        let mut result = Reconciled::default();
        if is_missing(ctx.state) {
            result.changes.push(Change::create(default_class()));
        }
        result
    }
}

fn is_missing(state: &State) -> bool {
    let mut ingresses = state.list::<Ingress>(None);
    state.count(Kind::IngressClass) == 0 && ingresses.any(|ingress| !ingress.meta().is_deleting())
}

fn default_class() -> IngressClass {
    IngressClass {
        metadata: ObjectMeta {
            name: CLASS.to_owned(),
            annotations: [(IngressClass::IS_DEFAULT.to_owned(), "true".to_owned())].into(),
            ..ObjectMeta::default()
        },
        spec: IngressClassSpec {
            controller: IngressClass::CONTROLLER.to_owned(),
            parameters: None,
        },
    }
}
