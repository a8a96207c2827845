//! Devices: hardware that pods request by name, on whichever node it is plugged in.

use serde::{Deserialize, Serialize};

use crate::{ObjectMeta, is_default, names};

/// Names hardware. Each node that has it offers the resource `device.skep.io/NAME`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct HostDevice {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// Desired state.
    pub spec: HostDeviceSpec,
    /// Observed state.
    #[serde(skip_serializing_if = "is_default")]
    pub status: HostDeviceStatus,
}

/// Selects hardware: all of `usb`, `pci`, `serial`, `path` and `subsystem` that are stated have to match.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct HostDeviceSpec {
    /// Vendor and product as `lsusb` prints them, such as `0403:6001`.
    #[serde(skip_serializing_if = "is_default")]
    pub usb: String,
    /// Vendor and device as `lspci -n` prints them, such as `1ac1:089a`.
    #[serde(skip_serializing_if = "is_default")]
    pub pci: String,
    /// The serial number of a USB device.
    #[serde(skip_serializing_if = "is_default")]
    pub serial: String,
    /// A device file below `/dev`, or a link to one. In the file's name, `*` stands for any text.
    #[serde(skip_serializing_if = "is_default")]
    pub path: String,
    /// Only the files of this subsystem of the kernel, such as `tty`. Disks (`block`) and raw USB access (`usb`) have to be named here.
    #[serde(skip_serializing_if = "is_default")]
    pub subsystem: String,
    /// The namespaces whose pods may have the device, with `*` for any text.
    #[serde(skip_serializing_if = "is_default")]
    pub namespaces: Vec<String>,
    /// The path of the first device file in the container; that on the node where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub container_path: String,
    /// How many containers may have one piece of hardware at a time; 1 where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub shares: Option<i32>,
    /// The most time that a container gets to exit once the device is unplugged; 2 where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub grace_period_seconds: Option<i32>,
}

/// Observed state of a device.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct HostDeviceStatus {
    /// The nodes that have the device, the first 100 by name.
    #[serde(skip_serializing_if = "is_default")]
    pub nodes: Vec<String>,
}

impl HostDevice {
    /// Precedes a device's name in the name of its resource.
    pub const RESOURCE_PREFIX: &'static str = "device.skep.io/";

    /// The name by which containers request it.
    pub fn resource(&self) -> String {
        format!("{}{}", Self::RESOURCE_PREFIX, self.metadata.name)
    }

    /// Why the pods of this namespace may not have it.
    pub fn refusal(&self, namespace: &str) -> Option<String> {
        let name = &self.metadata.name;
        let is_allowed = self
            .spec
            .namespaces
            .iter()
            .any(|pattern| names::glob(pattern, namespace));
        (!is_allowed).then(|| format!("the HostDevice {name} is not for the namespace {namespace}: an administrator can add that to its spec.namespaces"))
    }
}
