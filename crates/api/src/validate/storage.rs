//! Validates storage classes and persistent volumes.

use std::{collections::BTreeMap, ops::RangeInclusive};

use super::{
    affinity,
    meta::{self, exactly_one, same},
};
use crate::{
    AccessMode, CsiVolumeSource, NfsVolumeSource, PersistentVolume, PersistentVolumeSpec, Quantity, Reason,
    ReclaimPolicy, ResourceList, STORAGE, StorageClass, StorageDriver, VolumeSnapshotClass, duration,
    errors::Errors, names, path::Path,
};

pub(super) const KEEPS_ATTRIBUTES: &str =
    "may not be removed, since the volume keeps its attributes: name another class";

/// The largest volume: 1 EiB.
const SIZE_MAX: Quantity = Quantity::from_bytes(1 << 60);

/// The longest handle; it becomes part of file names.
const HANDLE_BYTES_MAX: usize = 200;

pub(crate) fn class(class: &StorageClass, root: &Path<'_>, errors: &mut Errors) {
    let provisioner = &class.provisioner;
    meta::required(provisioner, &root.field("provisioner"), errors);
    if !provisioner.is_empty() {
        errors.about(
            &root.field("provisioner"),
            provisioner,
            names::qualified_name(&provisioner.to_ascii_lowercase()),
        );
    }
    not_recycled(
        class.reclaim_policy.unwrap_or_default(),
        &root.field("reclaimPolicy"),
        errors,
    );
    if let Some(driver) = class.driver() {
        parameters(driver, &class.parameters, &root.field("parameters"), errors);
        mount_options(
            &class.mount_options,
            is_mounted(driver, &class.parameters),
            root,
            errors,
        );
    }
}

pub(crate) fn snapshot_class(class: &VolumeSnapshotClass, root: &Path<'_>, errors: &mut Errors) {
    not_recycled(class.deletion_policy, &root.field("deletionPolicy"), errors);
    let driver = root.field("driver");
    meta::required(&class.driver, &driver, errors);
    if !class.is_built_in() && StorageDriver::named(&class.driver).is_some() {
        errors.warn(
            &driver,
            "takes no snapshots: use a class with the driver skep.io/local",
        );
    }
    if class.is_built_in() && !class.parameters.is_empty() {
        errors.warn(
            &root.field("parameters"),
            "have no effect: skep's driver has none",
        );
    }
}

pub(super) fn not_recycled(policy: ReclaimPolicy, path: &Path<'_>, errors: &mut Errors) {
    if policy == ReclaimPolicy::Recycle {
        errors.push(
            path,
            Reason::NotSupported,
            "`Recycle` is not supported: write one of `Retain`, `Delete`",
        );
    }
}

/// Checks a volume, whose spec is found at `path`.
pub(crate) fn volume(volume: &PersistentVolume, path: &Path<'_>, errors: &mut Errors) {
    let spec = &volume.spec;
    size(&spec.capacity, &path.field("capacity"), errors);
    access_modes(&spec.access_modes, &path.field("accessModes"), errors);
    source(volume, path, errors);
    if let Some(class) = &spec.volume_attributes_class_name {
        meta::reference(class, &path.field("volumeAttributesClassName"), errors);
        if spec.csi.is_none() {
            errors.required(
                &path.field("csi"),
                "is missing; only such a volume has a volumeAttributesClassName",
            );
        }
    }
    if !spec.storage_class_name.is_empty() {
        meta::reference(&spec.storage_class_name, &path.field("storageClassName"), errors);
    }
    if spec.persistent_volume_reclaim_policy == ReclaimPolicy::Recycle {
        errors.warn(
            &path.field("persistentVolumeReclaimPolicy"),
            "skep recycles no volumes, and keeps the data as with Retain",
        );
    }
    let driver = volume.driver();
    let mounted = driver.is_some_and(|(driver, source)| is_mounted(driver, &source.volume_attributes));
    mount_options(
        &spec.mount_options,
        mounted || spec.nfs.is_some() || volume.external().is_some(),
        path,
        errors,
    );
    let field_path = path.field("nodeAffinity");
    if let Some(nodes) = &spec.node_affinity {
        affinity::node_selector(&nodes.required, &field_path.field("required"), errors);
    } else if spec.local.is_some() || matches!(driver, Some((StorageDriver::Local, _))) {
        errors.required(
            &field_path,
            "is missing; a local volume has to select its node, for example by kubernetes.io/hostname",
        );
    }
}

fn source(volume: &PersistentVolume, path: &Path<'_>, errors: &mut Errors) {
    let spec = &volume.spec;
    let mut set = vec![
        ("hostPath", spec.host_path.is_some()),
        ("local", spec.local.is_some()),
        ("nfs", spec.nfs.is_some()),
        ("csi", spec.csi.is_some()),
    ];
    set.extend(spec.foreign.names().map(|name| (name, true)));
    exactly_one(&set, path, errors);
    spec.foreign.validate(path, errors);
    if let Some(name) = spec.foreign.name().filter(|_| volume.external().is_none()) {
        errors.warn(
            &path.field(name),
            "skep has no such driver, so pods with this volume wait",
        );
    }
    if let Some(source) = &spec.host_path {
        host_path(&source.path, &path.field("hostPath").field("path"), errors);
    }
    if let Some(source) = &spec.local {
        host_path(&source.path, &path.field("local").field("path"), errors);
    }
    if let Some(source) = &spec.nfs {
        nfs(source, &path.field("nfs"), errors);
    }
    if let Some(source) = &spec.csi {
        csi(source, &path.field("csi"), errors);
    }
}

pub(crate) fn update_volume(
    old: &PersistentVolumeSpec,
    new: &PersistentVolumeSpec,
    path: &Path<'_>,
    errors: &mut Errors,
) {
    if old.volume_attributes_class_name.is_some() && new.volume_attributes_class_name.is_none() {
        errors.forbidden(&path.field("volumeAttributesClassName"), KEEPS_ATTRIBUTES);
    }
    same(&old.host_path, &new.host_path, &path.field("hostPath"), errors);
    same(
        &old.local.as_ref().map(|local| &local.path),
        &new.local.as_ref().map(|local| &local.path),
        &path.field("local"),
        errors,
    );
    same(&old.nfs, &new.nfs, &path.field("nfs"), errors);
    same(&old.csi, &new.csi, &path.field("csi"), errors);
    same(&old.foreign, &new.foreign, path, errors);
    same(
        &old.volume_mode,
        &new.volume_mode,
        &path.field("volumeMode"),
        errors,
    );
}

pub(super) fn nfs(source: &NfsVolumeSource, path: &Path<'_>, errors: &mut Errors) {
    server(&source.server, &path.field("server"), errors);
    absolute_path(&source.path, &path.field("path"), errors);
}

fn server(name: &str, path: &Path<'_>, errors: &mut Errors) {
    if names::ip(name).is_some() {
        meta::reference(&name.to_ascii_lowercase(), path, errors);
    }
}

fn csi(source: &CsiVolumeSource, path: &Path<'_>, errors: &mut Errors) {
    for (field, secret) in [
        (
            "controllerPublishSecretRef",
            &source.controller_publish_secret_ref,
        ),
        ("controllerExpandSecretRef", &source.controller_expand_secret_ref),
        ("nodePublishSecretRef", &source.node_publish_secret_ref),
        ("nodeExpandSecretRef", &source.node_expand_secret_ref),
    ] {
        if let Some(secret) = secret {
            meta::reference(&secret.name, &path.field(field).field("name"), errors);
            errors.about(
                &path.field(field).field("namespace"),
                &secret.namespace,
                names::dns_label(&secret.namespace),
            );
        }
    }
    let Some(driver) = StorageDriver::named(&source.driver) else {
        errors.about(
            &path.field("driver"),
            &source.driver,
            names::csi_driver(&source.driver),
        );
        meta::required(&source.volume_handle, &path.field("volumeHandle"), errors);
        return;
    };
    parameters(
        driver,
        &source.volume_attributes,
        &path.field("volumeAttributes"),
        errors,
    );
    let handle = &source.volume_handle;
    let is_name = handle.starts_with(|first: char| first.is_ascii_alphanumeric())
        && names::config_key(handle).is_none();
    if !is_name || handle.len() > HANDLE_BYTES_MAX {
        let message = format!(
            "`{handle}` must be up to {HANDLE_BYTES_MAX} letters, digits, `-`, `_` and `.`, beginning with a letter or digit"
        );
        errors.invalid(&path.field("volumeHandle"), message);
    }
}

fn parameters(driver: StorageDriver, all: &BTreeMap<String, String>, path: &Path<'_>, errors: &mut Errors) {
    use StorageDriver::{Docker, Local, Nfs, Replicated};
    let (known, required): (&str, &[&str]) = match driver {
        Local => ("limit, path, iops and throughput", &[]),
        Replicated => ("path and rebuildAfter", &[]),
        Nfs => ("server and share", &["server", "share"]),
        Docker => ("driver, scope and opt.NAME", &[]),
    };
    for name in required.iter().filter(|name| !all.contains_key(**name)) {
        errors.required(
            &path.key(name),
            format!("is missing; {} needs {known}", driver.name()),
        );
    }
    for (name, value) in all {
        let path = path.key(name);
        match (driver, name.as_str()) {
            (Local, "limit") => choice(value, &["auto", "loop", "none"], &path, errors),
            (Local, "iops" | "throughput") if !driver.is_image(all) => {
                errors.invalid(
                    &path,
                    "needs a block device for each volume: add the parameter `limit: loop`",
                );
            }
            (Local, "iops") => rate(
                value,
                10..=1_000_000_000,
                "operations per second from 10 to 1G, such as 3000",
                &path,
                errors,
            ),
            (Local, "throughput") => rate(
                value,
                65_536..=(1 << 40),
                "bytes per second from 64Ki to 1Ti, such as 125Mi",
                &path,
                errors,
            ),
            (Local | Replicated, "path") | (Nfs, "share") => absolute_path(value, &path, errors),
            (Replicated, StorageDriver::REBUILD_AFTER) => {
                if duration::parse(value).is_err() {
                    errors.invalid(
                        &path,
                        format!("`{value}` is no duration: write for example 10m or 24h"),
                    );
                }
            }
            (Nfs, "server") => server(value, &path, errors),
            (Docker, "scope") => choice(value, &["node", "cluster"], &path, errors),
            (Docker, name) if name == "driver" || name.starts_with("opt.") => {}
            _ => errors.invalid(
                &path,
                format!("is no parameter of {}, which has {known}", driver.name()),
            ),
        }
    }
}

fn rate(value: &str, range: RangeInclusive<i64>, expected: &str, path: &Path<'_>, errors: &mut Errors) {
    if !value
        .parse::<Quantity>()
        .is_ok_and(|rate| range.contains(&rate.units()))
    {
        errors.invalid(path, format!("`{value}` must be {expected}"));
    }
}

fn choice(value: &str, words: &[&str], path: &Path<'_>, errors: &mut Errors) {
    if !words.contains(&value) {
        errors.invalid(path, format!("`{value}` is not one of {}", words.join(", ")));
    }
}

/// True for volumes that are a file system of their own.
fn is_mounted(driver: StorageDriver, parameters: &BTreeMap<String, String>) -> bool {
    driver == StorageDriver::Nfs || driver.is_image(parameters)
}

fn mount_options(options: &[String], apply: bool, path: &Path<'_>, errors: &mut Errors) {
    if !apply && !options.is_empty() {
        errors.warn(
            &path.field("mountOptions"),
            "have no effect: skep applies them only to NFS, loop files and the volumes of CSI drivers",
        );
    }
}

pub(super) fn access_modes(modes: &[AccessMode], path: &Path<'_>, errors: &mut Errors) {
    if modes.is_empty() {
        errors.required(path, "is missing; write for example [ReadWriteOnce]");
    } else if modes.len() > 1 && modes.contains(&AccessMode::ReadWriteOncePod) {
        errors.invalid(path, "ReadWriteOncePod excludes the other modes");
    }
}

pub(super) fn size(amounts: &ResourceList, path: &Path<'_>, errors: &mut Errors) {
    for name in amounts.keys().filter(|name| *name != STORAGE) {
        errors.warn(&path.key(name), "is no resource of volumes, and has no effect");
    }
    match amounts.get(STORAGE) {
        None => errors.required(&path.key(STORAGE), "is missing; write for example 10Gi"),
        Some(size) if size.is_zero() || size.is_negative() || *size > SIZE_MAX => {
            errors.invalid(
                &path.key(STORAGE),
                format!("{size} must be above 0 and at most {SIZE_MAX}"),
            );
        }
        Some(_) => {}
    }
}

fn absolute_path(text: &str, path: &Path<'_>, errors: &mut Errors) {
    if text.is_empty() {
        errors.required(path, "is missing");
    } else if !text.starts_with('/') || text.split('/').any(|part| part == "..") {
        errors.invalid(path, format!("`{text}` must be absolute and without `..`"));
    }
}

pub(super) fn host_path(text: &str, path: &Path<'_>, errors: &mut Errors) {
    meta::required(text, path, errors);
    if text.split('/').any(|part| part == "..") {
        errors.invalid(path, format!("`{text}` must not contain `..`"));
    } else if !text.is_empty() && !text.starts_with('/') {
        errors.warn(
            path,
            format!("`{text}` is relative: write the whole path, from /"),
        );
    }
}
