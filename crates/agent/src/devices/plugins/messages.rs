//! The messages of device plug-ins (`v1beta1`) and of pod resources (`v1`), by their numbers. Messages of the same shape share a type.

use std::collections::BTreeMap;

use prost::Message;

/// The request of `Register`. The endpoint is a file beside `kubelet.sock`.
#[derive(Clone, PartialEq, Eq, Message)]
pub(super) struct Register {
    #[prost(string, tag = "1")]
    pub(super) version: String,
    #[prost(string, tag = "2")]
    pub(super) endpoint: String,
    #[prost(string, tag = "3")]
    pub(super) resource: String,
}

/// The response to `GetDevicePluginOptions`.
#[derive(Clone, PartialEq, Eq, Message)]
pub(super) struct Options {
    #[prost(bool, tag = "1")]
    pub(super) needs_pre_start: bool,
    #[prost(bool, tag = "2")]
    pub(super) has_preferences: bool,
}

/// A response to `ListAndWatch`.
#[derive(Clone, PartialEq, Eq, Message)]
pub(super) struct DeviceList {
    #[prost(message, repeated, tag = "1")]
    pub(super) devices: Vec<ListedDevice>,
}

#[derive(Clone, PartialEq, Eq, Message)]
pub(super) struct ListedDevice {
    #[prost(string, tag = "1")]
    pub(super) id: String,
    #[prost(string, tag = "2")]
    pub(super) health: String,
    #[prost(message, optional, tag = "3")]
    pub(super) topology: Option<Topology>,
}

#[derive(Clone, PartialEq, Eq, Message)]
pub(super) struct Topology {
    #[prost(message, repeated, tag = "1")]
    pub(super) nodes: Vec<NumaNode>,
}

#[derive(Clone, PartialEq, Eq, Message)]
pub(super) struct NumaNode {
    #[prost(int64, tag = "1")]
    pub(super) id: i64,
}

/// The request of `GetPreferredAllocation`.
#[derive(Clone, PartialEq, Eq, Message)]
pub(super) struct Choices {
    #[prost(message, repeated, tag = "1")]
    pub(super) containers: Vec<Choice>,
}

#[derive(Clone, PartialEq, Eq, Message)]
pub(super) struct Choice {
    #[prost(string, repeated, tag = "1")]
    pub(super) available: Vec<String>,
    #[prost(string, repeated, tag = "2")]
    pub(super) required: Vec<String>,
    #[prost(int32, tag = "3")]
    pub(super) count: i32,
}

/// The response to `GetPreferredAllocation`, and the request of `Allocate`.
#[derive(Clone, PartialEq, Eq, Message)]
pub(super) struct IdLists {
    #[prost(message, repeated, tag = "1")]
    pub(super) containers: Vec<IdList>,
}

/// Also the request of `PreStartContainer`.
#[derive(Clone, PartialEq, Eq, Message)]
pub(super) struct IdList {
    #[prost(string, repeated, tag = "1")]
    pub(super) ids: Vec<String>,
}

/// The response to `Allocate`.
#[derive(Clone, PartialEq, Eq, Message)]
pub(super) struct Allocations {
    #[prost(message, repeated, tag = "1")]
    pub(super) containers: Vec<Allocation>,
}

#[derive(Clone, PartialEq, Eq, Message)]
pub(super) struct Allocation {
    #[prost(btree_map = "string, string", tag = "1")]
    pub(super) env: BTreeMap<String, String>,
    #[prost(message, repeated, tag = "2")]
    pub(super) mounts: Vec<Mount>,
    #[prost(message, repeated, tag = "3")]
    pub(super) devices: Vec<DeviceFile>,
    #[prost(btree_map = "string, string", tag = "4")]
    pub(super) annotations: BTreeMap<String, String>,
    #[prost(message, repeated, tag = "5")]
    pub(super) cdi_devices: Vec<CdiDevice>,
}

#[derive(Clone, PartialEq, Eq, Message)]
pub(super) struct Mount {
    #[prost(string, tag = "1")]
    pub(super) container_path: String,
    #[prost(string, tag = "2")]
    pub(super) host_path: String,
    #[prost(bool, tag = "3")]
    pub(super) read_only: bool,
}

#[derive(Clone, PartialEq, Eq, Message)]
pub(super) struct DeviceFile {
    #[prost(string, tag = "1")]
    pub(super) container_path: String,
    #[prost(string, tag = "2")]
    pub(super) host_path: String,
    #[prost(string, tag = "3")]
    pub(super) permissions: String,
}

#[derive(Clone, PartialEq, Eq, Message)]
pub(super) struct CdiDevice {
    #[prost(string, tag = "1")]
    pub(super) name: String,
}

/// The request of `Get`.
#[derive(Clone, PartialEq, Eq, Message)]
pub(super) struct PodName {
    #[prost(string, tag = "1")]
    pub(super) name: String,
    #[prost(string, tag = "2")]
    pub(super) namespace: String,
}

/// The response to `List`, and with one pod to `Get`.
#[derive(Clone, PartialEq, Eq, Message)]
pub(super) struct PodList {
    #[prost(message, repeated, tag = "1")]
    pub(super) pods: Vec<PodResources>,
}

#[derive(Clone, PartialEq, Eq, Message)]
pub(super) struct PodResources {
    #[prost(string, tag = "1")]
    pub(super) name: String,
    #[prost(string, tag = "2")]
    pub(super) namespace: String,
    #[prost(message, repeated, tag = "3")]
    pub(super) containers: Vec<ContainerResources>,
}

#[derive(Clone, PartialEq, Eq, Message)]
pub(super) struct ContainerResources {
    #[prost(string, tag = "1")]
    pub(super) name: String,
    #[prost(message, repeated, tag = "2")]
    pub(super) devices: Vec<ResourceDevices>,
    #[prost(int64, repeated, tag = "3")]
    pub(super) cpus: Vec<i64>,
}

#[derive(Clone, PartialEq, Eq, Message)]
pub(super) struct ResourceDevices {
    #[prost(string, tag = "1")]
    pub(super) resource: String,
    #[prost(string, repeated, tag = "2")]
    pub(super) ids: Vec<String>,
    #[prost(message, optional, tag = "3")]
    pub(super) topology: Option<Topology>,
}

/// The response to `GetAllocatableResources`.
#[derive(Clone, PartialEq, Eq, Message)]
pub(super) struct Allocatable {
    #[prost(message, repeated, tag = "1")]
    pub(super) devices: Vec<ResourceDevices>,
    #[prost(int64, repeated, tag = "2")]
    pub(super) cpus: Vec<i64>,
}
