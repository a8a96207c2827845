//! Validates devices.

use crate::{HostDevice, HostDeviceSpec, errors::Errors, names, path::Path};

/// Every agent receives every device.
const TEXT_BYTES_MAX: usize = 512;
const NAMESPACES_MAX: usize = 256;

pub(crate) fn check(device: &HostDevice, root: &Path<'_>, errors: &mut Errors) {
    // The name becomes part of a resource's.
    let name = &device.metadata.name;
    errors.about(
        &root.field("metadata").field("name"),
        name,
        names::too_long(name, 63),
    );
    let spec = &device.spec;
    let path = root.field("spec");
    selectors(spec, &path, errors);
    namespaces(&spec.namespaces, &path.field("namespaces"), errors);
    for (field, text) in [("path", &spec.path), ("containerPath", &spec.container_path)] {
        if !text.is_empty() && !is_device_path(text) {
            errors.invalid(&path.field(field), "must be a file below /dev, such as /dev/ttyUSB0, without `..` and without `*` in its directory");
        }
    }
    for (field, number, least) in [
        ("shares", spec.shares, 1),
        ("gracePeriodSeconds", spec.grace_period_seconds, 0),
    ] {
        if number.is_some_and(|number| !(least..=1000).contains(&number)) {
            errors.invalid(&path.field(field), format!("must be from {least} to 1000"));
        }
    }
}

fn selectors(spec: &HostDeviceSpec, path: &Path<'_>, errors: &mut Errors) {
    let is_usb = !spec.usb.is_empty() || !spec.serial.is_empty();
    if !is_usb && spec.pci.is_empty() && spec.path.is_empty() {
        errors.required(path, "names no hardware: state usb, pci, serial or path");
    }
    if is_usb && !spec.pci.is_empty() {
        errors.invalid(&path.field("pci"), "excludes usb and serial: remove one of them");
    }
    for (field, id, tool) in [("usb", &spec.usb, "lsusb"), ("pci", &spec.pci, "lspci -n")] {
        if !id.is_empty() && !is_id(id) {
            errors.invalid(
                &path.field(field),
                format!("must be two hexadecimal numbers as `{tool}` prints them, such as 0403:6001"),
            );
        }
    }
    for (field, text) in [("serial", &spec.serial), ("subsystem", &spec.subsystem)] {
        errors.about(&path.field(field), text, names::too_long(text, TEXT_BYTES_MAX));
    }
}

fn namespaces(patterns: &[String], path: &Path<'_>, errors: &mut Errors) {
    if patterns.is_empty() {
        errors.required(
            path,
            "is missing: list the namespaces whose pods may have the device, or write ['*']",
        );
    } else if patterns.len() > NAMESPACES_MAX {
        errors.invalid(
            path,
            format!("has more than {NAMESPACES_MAX} entries: combine them with `*`"),
        );
    }
    for (index, pattern) in patterns.iter().enumerate() {
        errors.about(
            &path.index(index),
            pattern,
            names::dns_label(&pattern.replace('*', "a")),
        );
    }
}

fn is_id(text: &str) -> bool {
    let is_half = |half: &str| half.len() == 4 && half.bytes().all(|digit| digit.is_ascii_hexdigit());
    text.split_once(':')
        .is_some_and(|(vendor, product)| is_half(vendor) && is_half(product))
}

fn is_device_path(text: &str) -> bool {
    text.len() <= TEXT_BYTES_MAX
        && !text.contains(char::is_control)
        && text
            .strip_prefix("/dev/")
            .is_some_and(|rest| rest.split('/').all(|part| !matches!(part, "" | "." | "..")))
        && text.rsplit('/').skip(1).all(|directory| !directory.contains('*'))
}
