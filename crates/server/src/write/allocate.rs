//! Addresses and ports for the Services in a change.

use skep_api::{Kind, Object, Service};
use skep_controllers::Allocation;
use skep_state::{Change, State, Verb};

use crate::{failure::Failure, replica::Replica};

/// True where the change creates or updates a Service.
pub(super) fn concerns(change: &Change) -> bool {
    match &change.verb {
        Verb::All(changes) => changes.iter().any(concerns),
        Verb::Create(object) | Verb::Update(object) => object.kind() == Kind::Service,
        _ => false,
    }
}

/// The change with all that its Services need.
///
/// # Errors
/// Where one asks for what it cannot have.
pub(super) fn complete(replica: &Replica, state: &State, mut change: Change) -> Result<Change, Failure> {
    let mut allocation = Allocation::new(state, &replica.settings.services, rand::random());
    let parts = match &mut change.verb {
        Verb::All(changes) => changes.iter_mut().map(|change| &mut change.verb).collect(),
        verb => vec![verb],
    };
    for service in parts.into_iter().filter_map(service_in) {
        let key = service.metadata.key();
        allocation.complete(service).map_err(|causes| Failure::Invalid {
            kind: Some(Kind::Service),
            key,
            causes,
        })?;
    }
    Ok(change)
}

fn service_in(verb: &mut Verb) -> Option<&mut Service> {
    let (Verb::Create(object) | Verb::Update(object)) = verb else {
        return None;
    };
    match &mut **object {
        Object::Service(service) => Some(service),
        _ => None,
    }
}
