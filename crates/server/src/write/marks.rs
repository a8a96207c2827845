//! Checks the marks that a write changes, by the rights of its author.

use skep_access::{Attributes, Caller, User, allows};
use skep_admission::marks::{self, Rights};
use skep_api::{Kind, Object, ObjectKey};
use skep_state::State;

use super::{admission::not_admitted, privileges::is_administrator};
use crate::failure::Failure;

struct Author<'a> {
    state: &'a State,
    user: &'a User,
    kind: Kind,
}

/// Returns warnings for the author. `live` is `None` for a new object.
pub(super) fn admit(
    state: &State,
    caller: &Caller,
    live: Option<&Object>,
    new: &mut Object,
) -> Result<Vec<String>, Failure> {
    // The template of a controller's pod has passed this step.
    if caller.is_controller {
        return Ok(Vec::new());
    }
    let kind = new.kind();
    let user = &*caller.user;
    marks::admit(&Author { state, user, kind }, live, new)
        .map_err(|causes| not_admitted(kind, new.key(), causes))
}

impl Rights for Author<'_> {
    fn is_administrator(&self) -> bool {
        is_administrator(self.state, self.user, Kind::Namespace)
    }

    fn is_cluster_wide(&self) -> bool {
        // A drain marks pods, and creates none.
        let may_patch = || {
            allows(
                self.state,
                self.user,
                &Attributes::collection("patch", self.kind, ""),
            )
        };
        is_administrator(self.state, self.user, self.kind) || self.kind.namespaced() && may_patch()
    }

    fn may_change_application(&self, key: &ObjectKey) -> bool {
        let may = |verb| {
            allows(
                self.state,
                self.user,
                &Attributes::object(verb, Kind::Application, key),
            )
        };
        may("patch") || may("update")
    }
}
