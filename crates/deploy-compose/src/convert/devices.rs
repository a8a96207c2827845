//! `devices`: device files of the node, and HostDevices, in a container.

use skep_api::{HostDevice, stack::Device};

use super::{
    Service,
    storage::{Data, DataLocation, Mounts},
};
use crate::Report;

/// Devices of the kernel itself, which keep no service on its node.
const ON_EVERY_NODE: [&str; 3] = ["/dev/net/tun", "/dev/fuse", "/dev/kmsg"];

pub(super) fn add(service: &Service<'_>, mounts: &mut Mounts, report: &mut Report) {
    for entry in service.node["devices"].items() {
        let source = entry["source"].str();
        let (target, permissions) = match entry["target"].filled() {
            Some(mode) if mode.chars().all(|letter| "rwm".contains(letter)) => (source, mode),
            target => (
                target.unwrap_or(source),
                entry["permissions"].filled().unwrap_or("rwm"),
            ),
        };
        let device = Device {
            source: source.to_owned(),
            target: target.to_owned(),
            read_only: !permissions.contains('w'),
        };
        // The container requests it as a resource, so it needs neither a `hostPath` nor a home.
        if source.starts_with(HostDevice::RESOURCE_PREFIX) {
            if target != source && !target.starts_with("/dev/") {
                report.error(&entry.at, format!("`{target}` must be a path below /dev"));
            }
            mounts.devices.push(device);
            continue;
        }
        if !(source.starts_with('/') && target.starts_with('/')) {
            report.warn(
                &entry.at,
                "ignored: write absolute paths such as /dev/ttyUSB0:/dev/ttyUSB0; ask for GPUs with `gpus`",
            );
            continue;
        }
        mounts.grant(source);
        if !ON_EVERY_NODE.contains(&source) {
            mounts.data.push(Data {
                location: DataLocation::Device(source.to_owned()),
                node: None,
            });
        }
        mounts.devices.push(device);
    }
}
