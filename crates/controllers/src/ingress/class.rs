//! The class of skep. Webhooks of other controllers refuse an Ingress whose class has no object.

use skep_api::{
    Ingress, IngressClass, IngressClassSpec, Kind, ObjectKey, ObjectMeta, Resource,
    format::COUNTERPARTS_SINCE,
};
use skep_state::{Change, State, StateEvent};

use crate::{Context, Controller, Reconciled};

/// The name of the class, which is the controller's only key.
const CLASS: &str = "skep";

/// Makes the class once there is an Ingress or another class. It is the default if it is the first.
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
            result.changes.push(Change::create(own_class(
                ctx.state.count(Kind::IngressClass) == 0,
            )));
        }
        result
    }
}

fn is_missing(state: &State) -> bool {
    if state.count(Kind::IngressClass) == 0 {
        return state
            .list::<Ingress>(None)
            .any(|ingress| !ingress.meta().is_deleting());
    }
    let is_own = |class: &IngressClass| {
        class.metadata.name == CLASS || class.spec.controller == IngressClass::CONTROLLER
    };
    state.format() >= COUNTERPARTS_SINCE && !state.list(None).any(is_own)
}

fn own_class(is_default: bool) -> IngressClass {
    let default = is_default.then(|| (IngressClass::IS_DEFAULT.to_owned(), "true".to_owned()));
    IngressClass {
        metadata: ObjectMeta {
            name: CLASS.to_owned(),
            annotations: default.into_iter().collect(),
            ..ObjectMeta::default()
        },
        spec: IngressClassSpec {
            controller: IngressClass::CONTROLLER.to_owned(),
            parameters: None,
        },
    }
}
