//! Runtime classes.

use serde::{Deserialize, Serialize};

use crate::{ObjectMeta, ResourceList, StringMap, Toleration, is_default};

/// Names a runtime of the nodes' engines, which pods choose by `runtimeClassName`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct RuntimeClass {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// The engine's name of the runtime, such as `runc` or `runsc`; it may not change.
    pub handler: String,
    /// The resources that each pod of the class needs besides its containers' requests.
    #[serde(skip_serializing_if = "is_default")]
    pub overhead: Option<Overhead>,
    /// Keeps the pods on the nodes that have the runtime.
    #[serde(skip_serializing_if = "is_default")]
    pub scheduling: Option<RuntimeScheduling>,
}

/// The resources that a runtime needs for each pod.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct Overhead {
    /// The amounts.
    #[serde(skip_serializing_if = "is_default")]
    pub pod_fixed: ResourceList,
}

/// The placement that a runtime class adds to its pods.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct RuntimeScheduling {
    /// Labels that the node must have.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-map-type" = "atomic")))]
    pub node_selector: StringMap,
    /// Taints that the pods tolerate.
    #[serde(skip_serializing_if = "is_default")]
    pub tolerations: Vec<Toleration>,
}
