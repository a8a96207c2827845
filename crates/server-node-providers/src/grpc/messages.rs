//! The parts of `clusterautoscaler.cloudprovider.v1.externalgrpc` that are used. None of them holds a Kubernetes type, so they
//! are the same in the protocol's older and newer versions. Messages of the same shape share a type.

use std::collections::BTreeMap;

use prost::Message;

#[derive(Clone, Message)]
pub(super) struct NodeGroups {
    #[prost(message, repeated, tag = "1")]
    pub(super) groups: Vec<NodeGroup>,
}

#[derive(Clone, Message)]
pub(super) struct NodeGroup {
    #[prost(string, tag = "1")]
    pub(super) id: String,
    #[prost(int32, tag = "2")]
    pub(super) min_size: i32,
    #[prost(int32, tag = "3")]
    pub(super) max_size: i32,
}

#[derive(Clone, Message)]
pub(super) struct GroupId {
    #[prost(string, tag = "1")]
    pub(super) id: String,
}

#[derive(Clone, Message)]
pub(super) struct TargetSize {
    #[prost(int32, tag = "1")]
    pub(super) size: i32,
}

#[derive(Clone, Message)]
pub(super) struct Resize {
    #[prost(int32, tag = "1")]
    pub(super) delta: i32,
    #[prost(string, tag = "2")]
    pub(super) id: String,
}

#[derive(Clone, Message)]
pub(super) struct DeleteNodes {
    #[prost(message, repeated, tag = "1")]
    pub(super) nodes: Vec<GroupNode>,
    #[prost(string, tag = "2")]
    pub(super) id: String,
}

#[derive(Clone, Message)]
pub(super) struct GroupNode {
    #[prost(string, tag = "1")]
    pub(super) provider_id: String,
    #[prost(string, tag = "2")]
    pub(super) name: String,
    #[prost(btree_map = "string, string", tag = "3")]
    pub(super) labels: BTreeMap<String, String>,
}

#[derive(Clone, Message)]
pub(super) struct Instances {
    #[prost(message, repeated, tag = "1")]
    pub(super) instances: Vec<Instance>,
}

#[derive(Clone, Message)]
pub(super) struct Instance {
    #[prost(string, tag = "1")]
    pub(super) id: String,
    #[prost(message, optional, tag = "2")]
    status: Option<InstanceStatus>,
}

#[derive(Clone, Message)]
struct InstanceStatus {
    #[prost(int32, tag = "1")]
    state: i32,
    #[prost(message, optional, tag = "2")]
    error: Option<InstanceError>,
}

#[derive(Clone, Message)]
struct InstanceError {
    #[prost(string, tag = "1")]
    code: String,
    #[prost(string, tag = "2")]
    message: String,
}

impl Instance {
    pub(super) fn is_deleting(&self) -> bool {
        const DELETING: i32 = 3;
        self.status
            .as_ref()
            .is_some_and(|status| status.state == DELETING)
    }

    pub(super) fn error(&self) -> Option<String> {
        let error = self
            .status
            .as_ref()?
            .error
            .as_ref()
            .filter(|error| !error.code.is_empty())?;
        Some(format!("{}: {}", error.code, error.message))
    }
}
