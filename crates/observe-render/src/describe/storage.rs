//! Storage classes, volumes, claims and snapshots.

use skep_api::{
    AccessMode, NfsVolumeSource, ObjectMeta, PersistentVolume, PersistentVolumeClaim,
    PersistentVolumeClaimSpec, Resource, StatefulSetSpec, StorageClass, VolumeSnapshot, VolumeSnapshotClass,
};
use skep_state::State;

use super::{labels, names, page::Page, pairs};
use crate::{cells::or_none, table::storage_phase};

pub(super) fn class(page: &mut Page, class: &StorageClass) {
    head(page, &class.metadata);
    page.field(0, "IsDefaultClass", if class.is_default() { "Yes" } else { "No" });
    page.field(0, "Provisioner", &class.provisioner);
    page.list(0, "Parameters", pairs(&class.parameters, "="));
    page.field(
        0,
        "AllowVolumeExpansion",
        class.allow_volume_expansion.unwrap_or_default().to_string(),
    );
    page.list(0, "MountOptions", &class.mount_options);
    page.field(
        0,
        "ReclaimPolicy",
        format!("{:?}", class.reclaim_policy.unwrap_or_default()),
    );
    page.field(
        0,
        "VolumeBindingMode",
        format!("{:?}", class.volume_binding_mode.unwrap_or_default()),
    );
}

pub(super) fn volume(page: &mut Page, volume: &PersistentVolume) {
    let spec = &volume.spec;
    let status = &volume.status;
    head(page, &volume.metadata);
    page.field(0, "StorageClass", &spec.storage_class_name);
    page.field(0, "Status", storage_phase(&volume.metadata, status.phase));
    page.field_if(0, "Message", &status.message);
    page.field_if(0, "Error", &status.error);
    page.list(0, "Claim", volume.holder().map(|(_, key)| key.to_string()));
    page.field(0, "Access Modes", AccessMode::abbreviate(&spec.access_modes));
    data(page, volume);
    page.heading(0, "Source");
    if let Some(source) = volume.external().as_deref().or(spec.csi.as_ref()) {
        page.field(1, "Driver", &source.driver);
        page.field(1, "VolumeHandle", &source.volume_handle);
        page.list(1, "VolumeAttributes", pairs(&source.volume_attributes, "="));
    } else if let Some(source) = &spec.nfs {
        nfs(page, 1, source);
    } else if let Some(source) = &spec.local {
        page.field(1, "Local Path", &source.path);
    } else if let Some(source) = &spec.host_path {
        page.field(1, "Host Path", &source.path);
    }
}

pub(super) fn claim(page: &mut Page, state: &State, claim: &PersistentVolumeClaim) {
    head(page, &claim.metadata);
    page.field(0, "Status", storage_phase(&claim.metadata, claim.status.phase));
    page.field_if(0, "Waiting for", claim.waits_for().unwrap_or_default());
    request(page, 0, &claim.spec);
    page.field(0, "Volume", or_none(&claim.spec.volume_name));
    if let Some(volume) = state.volume_of(claim) {
        data(page, volume);
    }
    page.list(
        0,
        "Used By",
        state.pods_claiming(&claim.key()).map(|pod| &pod.metadata.name),
    );
}

pub(super) fn claim_templates(page: &mut Page, spec: &StatefulSetSpec) {
    if spec.volume_claim_templates.is_empty() {
        return;
    }
    let policy = &spec.persistent_volume_claim_retention_policy;
    page.field(
        0,
        "Volume Claims",
        format!(
            "{:?} when deleted, {:?} when scaled",
            policy.when_deleted, policy.when_scaled
        ),
    );
    for template in &spec.volume_claim_templates {
        page.heading(1, &template.metadata.name);
        request(page, 2, &template.spec);
    }
}

pub(super) fn request(page: &mut Page, level: usize, spec: &PersistentVolumeClaimSpec) {
    page.field(
        level,
        "StorageClass",
        spec.storage_class_name.as_deref().unwrap_or("<default>"),
    );
    page.field(level, "Requested", spec.size().to_string());
    page.field(level, "Access Modes", AccessMode::abbreviate(&spec.access_modes));
    if let Some(source) = &spec.data_source {
        page.field(level, "DataSource", format!("{}/{}", source.kind, source.name));
    }
}

pub(super) fn snapshot_class(page: &mut Page, class: &VolumeSnapshotClass) {
    head(page, &class.metadata);
    page.field(0, "Driver", &class.driver);
    page.field(0, "Deletion Policy", format!("{:?}", class.deletion_policy));
}

pub(super) fn snapshot(page: &mut Page, snapshot: &VolumeSnapshot) {
    let status = &snapshot.status;
    head(page, &snapshot.metadata);
    let source = &snapshot.spec.source;
    page.field_if(0, "Source Claim", &source.persistent_volume_claim_name);
    page.field_if(0, "Source Content", &source.volume_snapshot_content_name);
    page.field(0, "Ready To Use", status.ready_to_use.to_string());
    page.field_if(
        0,
        "Error",
        status.error.as_ref().map_or("", |error| &error.message),
    );
    page.field(0, "Volume", or_none(&status.bound_volume_snapshot_content_name));
    page.list(0, "Taken", status.creation_time.map(|time| time.to_string()));
    page.list(
        0,
        "Restore Size",
        status.restore_size.map(|size| size.to_string()),
    );
}

fn data(page: &mut Page, volume: &PersistentVolume) {
    page.field(
        0,
        "Capacity",
        format!("{} ({})", volume.provided_size(), volume.enforcement()),
    );
    page.field_if(0, "Node", volume.home().unwrap_or_default());
    if let Some(record) = volume.replication() {
        let copies = record
            .copies
            .iter()
            .map(|copy| format!("{}: {}", copy.node, copy.describe()));
        page.list(0, "Copies", copies);
    }
    page.field(
        0,
        "Reclaim Policy",
        format!("{:?}", volume.spec.persistent_volume_reclaim_policy),
    );
}

fn head(page: &mut Page, meta: &ObjectMeta) {
    names(page, meta);
    labels(page, 0, meta);
}

pub(super) fn nfs(page: &mut Page, level: usize, export: &NfsVolumeSource) {
    page.field(level, "Type", "NFS");
    page.field(level, "Server", &export.server);
    page.field(level, "Path", &export.path);
    page.field(level, "ReadOnly", export.read_only.to_string());
}
