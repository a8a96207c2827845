//! Storage classes, volumes, claims and snapshots as table rows.

use std::fmt::Debug;

use skep_api::{
    AccessMode, ObjectMeta, PersistentVolume, PersistentVolumeClaim, STORAGE, StorageClass, Time,
    VolumeSnapshot, VolumeSnapshotClass,
};

use super::{AGE, Column, NAME, shown, wide};
use crate::{age::age, cells::or_none};

const STATUS: Column = shown("STATUS", "string", "Whether it is bound.");
const CAPACITY: Column = shown("CAPACITY", "string", "The size of the volume.");
const MODES: Column = shown(
    "ACCESS MODES",
    "string",
    "Who may use the volume at the same time.",
);
const CLASS: Column = shown("STORAGECLASS", "string", "The storage class.");

pub(super) const CLASS_COLUMNS: &[Column] = &[
    NAME,
    shown("PROVISIONER", "string", "The driver that provisions volumes."),
    shown(
        "RECLAIMPOLICY",
        "string",
        "Whether data is erased with its claim.",
    ),
    shown("VOLUMEBINDINGMODE", "string", "When claims are bound."),
    shown("ALLOWVOLUMEEXPANSION", "string", "Whether claims may grow."),
    AGE,
];

pub(super) const VOLUME_COLUMNS: &[Column] = &[
    NAME,
    CAPACITY,
    MODES,
    shown(
        "RECLAIM POLICY",
        "string",
        "Whether data is erased with its claim.",
    ),
    STATUS,
    shown("CLAIM", "string", "The claim or snapshot that has it."),
    CLASS,
    AGE,
    wide("NODE", "string", "The only node that can mount it."),
    wide("LIMIT", "string", "How the size is enforced."),
];

pub(super) const CLAIM_COLUMNS: &[Column] = &[
    NAME,
    STATUS,
    shown("VOLUME", "string", "The bound volume."),
    CAPACITY,
    MODES,
    CLASS,
    AGE,
    wide(
        "WAITING FOR",
        "string",
        "Why it is not bound, expanded or deleted yet.",
    ),
];

pub(super) const SNAPSHOT_CLASS_COLUMNS: &[Column] = &[
    NAME,
    shown("DRIVER", "string", "The driver that takes snapshots."),
    shown(
        "DELETIONPOLICY",
        "string",
        "Whether data is erased with its snapshot.",
    ),
    AGE,
];

pub(super) const SNAPSHOT_COLUMNS: &[Column] = &[
    NAME,
    shown("READYTOUSE", "string", "Whether claims can start from it."),
    shown("SOURCEPVC", "string", "The claim that was copied."),
    shown(
        "RESTORESIZE",
        "string",
        "The least size of a claim that starts from it.",
    ),
    AGE,
];

/// The phase of a volume or claim, unless it is being deleted.
pub(crate) fn storage_phase(meta: &ObjectMeta, phase: impl Debug) -> String {
    if meta.is_deleting() {
        "Terminating".to_owned()
    } else {
        format!("{phase:?}")
    }
}

pub(super) fn class_row(class: &StorageClass, now: Time) -> Vec<String> {
    let mark = if class.is_default() { " (default)" } else { "" };
    vec![
        format!("{}{mark}", class.metadata.name),
        class.provisioner.clone(),
        format!("{:?}", class.reclaim_policy.unwrap_or_default()),
        format!("{:?}", class.volume_binding_mode.unwrap_or_default()),
        class.allow_volume_expansion.unwrap_or_default().to_string(),
        age(now, class.metadata.creation_timestamp),
    ]
}

pub(super) fn volume_row(volume: &PersistentVolume, now: Time) -> Vec<String> {
    let meta = &volume.metadata;
    let spec = &volume.spec;
    vec![
        meta.name.clone(),
        volume.provided_size().to_string(),
        AccessMode::abbreviate(&spec.access_modes),
        format!("{:?}", spec.persistent_volume_reclaim_policy),
        storage_phase(meta, volume.status.phase),
        volume.holder().map_or_default(|(_, key)| key.to_string()),
        spec.storage_class_name.clone(),
        age(now, meta.creation_timestamp),
        or_none(volume.home().unwrap_or_default()),
        volume.enforcement().to_owned(),
    ]
}

pub(super) fn claim_row(claim: &PersistentVolumeClaim, now: Time) -> Vec<String> {
    let meta = &claim.metadata;
    let status = &claim.status;
    vec![
        meta.name.clone(),
        storage_phase(meta, status.phase),
        claim.spec.volume_name.clone(),
        status.capacity.get(STORAGE).map_or_default(ToString::to_string),
        AccessMode::abbreviate(&status.access_modes),
        claim.spec.class().to_owned(),
        age(now, meta.creation_timestamp),
        or_none(claim.waits_for().unwrap_or_default()),
    ]
}

pub(super) fn snapshot_class_row(class: &VolumeSnapshotClass, now: Time) -> Vec<String> {
    vec![
        class.metadata.name.clone(),
        class.driver.clone(),
        format!("{:?}", class.deletion_policy),
        age(now, class.metadata.creation_timestamp),
    ]
}

pub(super) fn snapshot_row(snapshot: &VolumeSnapshot, now: Time) -> Vec<String> {
    vec![
        snapshot.metadata.name.clone(),
        snapshot.status.ready_to_use.to_string(),
        snapshot.spec.source.persistent_volume_claim_name.clone(),
        snapshot
            .status
            .restore_size
            .map_or_default(|size| size.to_string()),
        age(now, snapshot.metadata.creation_timestamp),
    ]
}
