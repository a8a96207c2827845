//! Admission of Ingresses: the default class.

use skep_api::{Ingress, IngressClass, Object};
use skep_state::State;

use crate::{review::Review, well_known::ADDITIONS_SINCE};

/// Names the newest default class in a new Ingress, so that it stays with that controller when the classes change.
pub(crate) fn default_class(review: &mut Review<'_>, object: &mut Object) {
    let Object::Ingress(ingress) = object else { return };
    let state = review.state;
    let is_stated = ingress.spec.ingress_class_name.is_some()
        || ingress.metadata.annotations.contains_key(Ingress::CLASS);
    if is_stated || state.format() < ADDITIONS_SINCE {
        return;
    }
    let defaults = state
        .list::<IngressClass>(None)
        .filter(|class| class.is_default_class());
    let newest = defaults.min_by_key(|class| std::cmp::Reverse(class.metadata.creation_timestamp));
    ingress.spec.ingress_class_name = newest.map(|class| class.metadata.name.clone());
}

/// True where skep serves the Ingress.
pub fn serves(state: &State, ingress: &Ingress) -> bool {
    IngressClass::serves(ingress.class(), state.list(None))
}
