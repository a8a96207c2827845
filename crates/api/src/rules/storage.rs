//! The rules of the kinds of `storage.k8s.io` and `snapshot.storage.k8s.io`.

use crate::{
    StorageClass, VolumeSnapshot, VolumeSnapshotClass, default, errors::Errors, kind::Rules, path::Path,
    validate,
};

impl Rules for StorageClass {
    fn apply_defaults(&mut self, warnings: &mut Vec<String>) {
        default::storage::class(self, warnings);
    }

    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::storage::class(self, root, errors);
    }
}

impl Rules for VolumeSnapshotClass {
    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::storage::snapshot_class(self, root, errors);
    }
}

impl Rules for VolumeSnapshot {
    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::claim::snapshot(self, &root.field("spec"), errors);
    }

    /// snapshot-controller writes the default class into a snapshot that names none.
    fn validate_update(&self, old: &Self, root: &Path<'_>, errors: &mut Errors) {
        let spec = root.field("spec");
        validate::meta::same(&old.spec.source, &self.spec.source, &spec.field("source"), errors);
    }
}
