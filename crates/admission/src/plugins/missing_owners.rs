//! Metadata without effect: owner references to missing objects.

use skep_api::{Object, ObjectMeta, marks::LACKS_OWNERS};
use skep_state::State;

use crate::{
    owners::{Presence, is_garbage},
    review::{Outcome, Review},
};

/// Warns of an object whose owners are all missing: it is garbage-collected at once. Exported manifests have the uids of
/// another cluster. Also of an owner that cannot be looked up.
pub(crate) fn check(review: &Review<'_>, object: &Object) -> Outcome {
    Ok(Vec::from_iter(warning(review.state, object.meta())))
}

fn warning(state: &State, meta: &ObjectMeta) -> Option<String> {
    // A restore is about to create them.
    if meta.annotations.contains_key(LACKS_OWNERS) {
        return None;
    }
    let mut owners = meta.owner_references.iter();
    if is_garbage(state, meta) {
        let owner = owners.next()?;
        return Some(format!(
            "metadata.ownerReferences: there is no {} `{}` with the uid {}, so the object is removed at once as one whose owner is \
             gone; leave ownerReferences out to keep it",
            owner.kind, owner.name, owner.uid
        ));
    }
    let owner = owners.find(|owner| Presence::of(state, meta, owner) == Presence::Unresolvable)?;
    Some(format!(
        "metadata.ownerReferences: the {} `{}` cannot be looked up, so the object is not garbage-collected; an owner has to be of \
         a served kind, and cluster-scoped if the object is",
        owner.kind, owner.name
    ))
}
