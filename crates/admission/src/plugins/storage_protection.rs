//! The finalizers of new claims and volumes.

use skep_api::Object;

use crate::{
    review::Review,
    well_known::{ADDITIONS_SINCE, CLAIM_PROTECTION, VOLUME_PROTECTION},
};

/// Gives a claim or volume the finalizer that keeps it while it is in use.
pub(crate) fn protect(review: &mut Review<'_>, object: &mut Object) {
    if review.state.format() < ADDITIONS_SINCE {
        return;
    }
    let finalizer = match object {
        Object::PersistentVolumeClaim(_) => CLAIM_PROTECTION,
        Object::PersistentVolume(_) => VOLUME_PROTECTION,
        _ => return,
    };
    let meta = object.meta_mut();
    if !meta.is_deleting() && meta.finalizers.iter().all(|name| name != finalizer) {
        meta.finalizers.push(finalizer.to_owned());
    }
}
