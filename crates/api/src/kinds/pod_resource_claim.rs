//! A pod's fields of dynamic resource allocation. skep stores them, and allocates no devices by them.

use serde::{Deserialize, Serialize};

use crate::is_default;

/// A claim of devices. Exactly one of `resourceClaimName` and `resourceClaimTemplateName` is set.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct PodResourceClaim {
    /// Name within the pod.
    pub name: String,
    /// A ResourceClaim in the pod's namespace.
    #[serde(skip_serializing_if = "is_default")]
    pub resource_claim_name: Option<String>,
    /// A ResourceClaimTemplate in the pod's namespace.
    #[serde(skip_serializing_if = "is_default")]
    pub resource_claim_template_name: Option<String>,
}

/// A container's use of a claim of devices.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ContainerResourceClaim {
    /// The name of an entry of the pod's `resourceClaims`.
    pub name: String,
    /// One request of that claim; all of them where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub request: String,
}

/// The ResourceClaim that was made from a template.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct PodResourceClaimStatus {
    /// The name of an entry of the pod's `resourceClaims`.
    pub name: String,
    /// The ResourceClaim.
    #[serde(skip_serializing_if = "is_default")]
    pub resource_claim_name: Option<String>,
}

/// The ResourceClaim that a scheduler made for a pod's extended resources.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct PodExtendedResourceClaimStatus {
    /// The claim's request for each container and resource.
    pub request_mappings: Vec<ContainerExtendedResourceRequest>,
    /// The ResourceClaim.
    pub resource_claim_name: String,
}

/// The request of a ResourceClaim that stands for an extended resource.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ContainerExtendedResourceRequest {
    /// The container.
    pub container_name: String,
    /// The resource, such as `example.com/gpu`.
    pub resource_name: String,
    /// The request.
    pub request_name: String,
}
