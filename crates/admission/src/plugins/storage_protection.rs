//! The finalizers of new claims, volumes and attributes classes.

use skep_api::{Kind, Object};

use crate::{
    review::Review,
    well_known::{ADDITIONS_SINCE, ATTRIBUTES_CLASS_PROTECTION, CLAIM_PROTECTION, VOLUME_PROTECTION},
};

/// Gives an object the finalizer that keeps it while it is in use.
pub(crate) fn protect(review: &mut Review<'_>, object: &mut Object) {
    if review.state.format() < ADDITIONS_SINCE {
        return;
    }
    let finalizer = match object.kind() {
        Kind::PersistentVolumeClaim => CLAIM_PROTECTION,
        Kind::PersistentVolume => VOLUME_PROTECTION,
        Kind::VolumeAttributesClass => ATTRIBUTES_CLASS_PROTECTION,
        _ => return,
    };
    let meta = object.meta_mut();
    if !meta.is_deleting() && meta.finalizers.iter().all(|name| name != finalizer) {
        meta.finalizers.push(finalizer.to_owned());
    }
}
