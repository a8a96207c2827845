//! The rules of each verb: pure functions that decide what becomes of an object.

mod bind;
mod create;
mod definition;
mod delete;
mod evict;
mod secret;
mod status;
mod update;

use std::sync::Arc;

use skep_api::{Kind, Object, ObjectKey};

use crate::{Precondition, Refusal, State};

pub(crate) use bind::bind;
pub(crate) use create::create;
pub(crate) use definition::establish;
pub(crate) use delete::delete;
pub use delete::{FOREGROUND_FINALIZER, ORPHAN_FINALIZER};
pub(crate) use evict::evict;
pub(crate) use secret::date_secret;
pub(crate) use status::update_status;
pub(crate) use update::update;

/// The first format in which a deletion, and a changed annotation of a deployment, raise the generation.
const GENERATIONS_SINCE: u32 = 8;

/// The decision about an object.
pub(crate) enum Step {
    /// The object stays unchanged.
    Nothing(Arc<Object>),
    /// The object is created or replaced.
    Put(Object),
    /// The object is removed; this is its last version.
    Remove(Object),
}

/// The object of the change, if it exists and the precondition holds.
pub(crate) fn present<'a>(
    state: &'a State,
    kind: Kind,
    key: &ObjectKey,
    only_if: &Precondition,
) -> Result<&'a Arc<Object>, Refusal> {
    let current = state.object(kind, key).ok_or_else(|| Refusal::NotFound {
        kind,
        key: key.clone(),
    })?;
    let meta = current.meta();
    match (&only_if.uid, only_if.revision) {
        (Some(uid), _) if *uid != meta.uid => Err(conflict(
            current,
            format!(
                "its uid is {}, not {uid}: it was deleted and made again",
                meta.uid
            ),
        )),
        (_, Some(revision)) if revision != meta.revision() => Err(conflict(
            current,
            format!("its revision is {}, not {revision}", meta.resource_version),
        )),
        _ => Ok(current),
    }
}

fn conflict(object: &Object, why: impl Into<String>) -> Refusal {
    Refusal::Conflict {
        kind: object.kind(),
        key: object.key(),
        why: why.into(),
    }
}

fn invalid(kind: Kind, key: &ObjectKey, why: &str) -> Refusal {
    Refusal::Invalid(format!("{kind} {key}: {why}"))
}

/// Stores the object, or removes it if it is being deleted and nothing keeps it any more.
fn put_or_remove(object: Object) -> Step {
    if is_done(&object) {
        Step::Remove(object)
    } else {
        Step::Put(object)
    }
}

/// True if the object is being deleted, and no grace period or finalizer keeps it.
fn is_done(object: &Object) -> bool {
    let meta = object.meta();
    meta.is_deleting()
        && meta.deletion_grace_period_seconds.unwrap_or(0) == 0
        && meta.finalizers.is_empty()
        && space_finalizers(object).is_empty()
}

/// The finalizers in a namespace's spec, which stand for its contents.
fn space_finalizers(object: &Object) -> &[String] {
    match object {
        Object::Namespace(namespace) => &namespace.spec.finalizers,
        _ => &[],
    }
}
