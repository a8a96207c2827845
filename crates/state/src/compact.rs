//! Reduces the memory of objects as they enter the state. Their values stay the same.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use skep_api::{Object, Parts};

use crate::Verb;

/// The parts that objects can share, in one table for a state and its clones. It is no part of the state's value.
#[derive(Clone, Debug, Default)]
pub(crate) struct SharedParts(Arc<Mutex<Parts>>);

impl SharedParts {
    pub(crate) fn share(&self, object: &mut Object) {
        self.locked().share(object);
    }

    pub(crate) fn sweep(&self) {
        self.locked().sweep();
    }

    fn locked(&self) -> MutexGuard<'_, Parts> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Frees the spare capacity in the lists of a change's object. JSON states no lengths, so a decoded list of one item has room
/// for four, while a clone allocates exactly.
pub(crate) fn trim(verb: &mut Verb) {
    if let Verb::Create(object) | Verb::Update(object) | Verb::UpdateStatus(object) = verb {
        **object = Object::clone(object);
    }
}
