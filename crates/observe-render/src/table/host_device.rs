//! Host devices as table rows.

use skep_api::{HostDevice, Time};

use super::{AGE, Column, NAME, shown};
use crate::age::age;

pub(super) const COLUMNS: &[Column] = &[
    NAME,
    shown("HARDWARE", "string", "The hardware that it names."),
    shown("NAMESPACES", "string", "The namespaces whose pods may have it."),
    shown("NODES", "string", "The nodes that have it."),
    AGE,
];

pub(super) fn row(
    HostDevice {
        metadata,
        spec,
        status,
    }: &HostDevice,
    now: Time,
) -> Vec<String> {
    let selectors = [
        ("usb", &spec.usb),
        ("pci", &spec.pci),
        ("serial", &spec.serial),
        ("path", &spec.path),
    ];
    let stated = selectors.into_iter().filter(|(_, value)| !value.is_empty());
    vec![
        metadata.name.clone(),
        Vec::from_iter(stated.map(|(name, value)| format!("{name}={value}"))).join(","),
        spec.namespaces.join(","),
        if status.nodes.is_empty() {
            "<none>".to_owned()
        } else {
            status.nodes.join(",")
        },
        age(now, metadata.creation_timestamp),
    ]
}
