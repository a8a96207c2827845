//! Validates persistent volume claims, their templates, and snapshots.

use super::{
    meta::{self, same},
    selector, storage,
};
use crate::{
    Kind, PersistentVolumeClaim, PersistentVolumeClaimSpec, PersistentVolumeClaimTemplate, STORAGE,
    VolumeSnapshot, errors::Errors, names, path::Path,
};

/// Checks the spec of a claim, which is found at `path`.
pub(crate) fn spec(spec: &PersistentVolumeClaimSpec, path: &Path<'_>, errors: &mut Errors) {
    storage::access_modes(&spec.access_modes, &path.field("accessModes"), errors);
    storage::size(
        &spec.resources.requests,
        &path.field("resources").field("requests"),
        errors,
    );
    if let Some(wanted) = &spec.selector {
        selector::check(wanted, &path.field("selector"), errors);
    }
    if !spec.class().is_empty() {
        meta::reference(spec.class(), &path.field("storageClassName"), errors);
    }
    if let Some(class) = spec.attributes_class() {
        meta::reference(class, &path.field("volumeAttributesClassName"), errors);
    }
    if !spec.volume_name.is_empty() {
        meta::loose_reference(&spec.volume_name, &path.field("volumeName"), errors);
    }
    if spec.data_source_ref.is_some() && spec.data_source_ref != spec.data_source {
        errors.invalid(
            &path.field("dataSourceRef"),
            "differs from dataSource; write only one of them",
        );
    }
    if let Some(source) = &spec.data_source {
        let path = path.field("dataSource");
        meta::loose_reference(&source.name, &path.field("name"), errors);
        meta::required(&source.kind, &path.field("kind"), errors);
        if !source.api_group.is_empty() {
            meta::reference(&source.api_group, &path.field("apiGroup"), errors);
        }
        if !matches!(
            Kind::from_name(&source.kind),
            Some(Kind::PersistentVolumeClaim | Kind::VolumeSnapshot)
        ) {
            let message = format!(
                "`{}` cannot be copied; write PersistentVolumeClaim or VolumeSnapshot",
                source.kind
            );
            if source.api_group.is_empty() {
                errors.invalid(&path.field("kind"), message);
            } else {
                errors.warn(&path.field("kind"), message);
            }
        }
    }
}

pub(super) fn template(template: &PersistentVolumeClaimTemplate, path: &Path<'_>, errors: &mut Errors) {
    meta::template(&template.metadata, &path.field("metadata"), errors);
    spec(&template.spec, &path.field("spec"), errors);
}

/// Checks the templates of a stateful set, whose names are those of volumes.
pub(super) fn templates(all: &[PersistentVolumeClaimTemplate], path: &Path<'_>, errors: &mut Errors) {
    for (index, one) in all.iter().enumerate() {
        let path = path.index(index);
        let name = &one.metadata.name;
        template(one, &path, errors);
        let metadata = path.field("metadata");
        errors.about(&metadata.field("name"), name, names::dns_label(name));
        if all[..index].iter().any(|other| other.metadata.name == *name) {
            errors.duplicate(&metadata.field("name"), name);
        }
    }
}

pub(crate) fn snapshot(snapshot: &VolumeSnapshot, path: &Path<'_>, errors: &mut Errors) {
    let source = &snapshot.spec.source;
    let path = path.field("source");
    let names = [
        ("persistentVolumeClaimName", &source.persistent_volume_claim_name),
        ("volumeSnapshotContentName", &source.volume_snapshot_content_name),
    ];
    meta::exactly_one(
        &names.map(|(field, name)| (field, !name.is_empty())),
        &path,
        errors,
    );
    for (field, name) in names.into_iter().filter(|(_, name)| !name.is_empty()) {
        meta::reference(name, &path.field(field), errors);
    }
}

/// Until it has a volume, a claim may change freely; then only its attributes class and its size, and that not below that of the volume.
pub(crate) fn update(
    old: &PersistentVolumeClaim,
    new: &PersistentVolumeClaim,
    path: &Path<'_>,
    errors: &mut Errors,
) {
    let before = &old.spec;
    let after = &new.spec;
    let abandons = new.abandoned() == Some(&before.volume_name) && after.volume_name != before.volume_name;
    if before.volume_name.is_empty() || abandons {
        return;
    }
    for (field, is_same) in [
        ("accessModes", before.access_modes == after.access_modes),
        ("volumeMode", before.volume_mode == after.volume_mode),
        ("selector", before.selector == after.selector),
        ("volumeName", before.volume_name == after.volume_name),
        ("storageClassName", before.class() == after.class()),
        ("dataSource", before.data_source == after.data_source),
    ] {
        if !is_same {
            let message = "may not change once the claim has a volume; create another claim with this one as its dataSource";
            errors.immutable(&path.field(field), message);
        }
    }
    if before.attributes_class().is_some()
        && after.attributes_class().is_none()
        && old.status.current_volume_attributes_class_name.is_some()
    {
        errors.forbidden(
            &path.field("volumeAttributesClassName"),
            storage::KEEPS_ATTRIBUTES,
        );
    }
    if let Some(capacity) = old.status.capacity.get(STORAGE)
        && after.size() < before.size().min(*capacity)
    {
        let message = format!(
            "{} is less than the volume's {capacity}: volumes only grow",
            after.size()
        );
        errors.forbidden(&path.field("resources").field("requests").key(STORAGE), message);
    }
}

/// Templates may be added, and their sizes and attributes classes changed.
pub(crate) fn update_templates(
    old: &[PersistentVolumeClaimTemplate],
    new: &[PersistentVolumeClaimTemplate],
    path: &Path<'_>,
    errors: &mut Errors,
) {
    for before in old {
        let name = &before.metadata.name;
        let Some(index) = new.iter().position(|after| after.metadata.name == *name) else {
            let message = format!(
                "`{name}` may not be removed; delete the set with --cascade=orphan and create it again"
            );
            errors.immutable(path, message);
            continue;
        };
        let resized = PersistentVolumeClaimSpec {
            resources: new[index].spec.resources.clone(),
            volume_attributes_class_name: new[index].spec.volume_attributes_class_name.clone(),
            ..before.spec.clone()
        };
        same(
            &resized,
            &new[index].spec,
            &path.index(index).field("spec"),
            errors,
        );
    }
}
