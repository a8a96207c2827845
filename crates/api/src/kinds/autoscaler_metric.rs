//! The metrics of horizontal pod autoscalers: targets and readings.

use serde::{Deserialize, Serialize};

use crate::{LabelSelector, Quantity, is_default};

/// A metric and its target.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct MetricSpec {
    /// Indicates which of the other fields is set.
    pub r#type: MetricSourceType,
    /// CPU or memory of the workload's pods.
    #[serde(skip_serializing_if = "is_default")]
    pub resource: Option<ResourceMetricSource>,
    /// CPU or memory of one container in each pod.
    #[serde(skip_serializing_if = "is_default")]
    pub container_resource: Option<ContainerResourceMetricSource>,
    /// A custom metric with a value for each pod.
    #[serde(skip_serializing_if = "is_default")]
    pub pods: Option<PodsMetricSource>,
    /// A custom metric of another object, such as the requests to an Ingress.
    #[serde(skip_serializing_if = "is_default")]
    pub object: Option<ObjectMetricSource>,
    /// A metric of no object, such as the length of a queue.
    #[serde(skip_serializing_if = "is_default")]
    pub external: Option<ExternalMetricSource>,
}

/// The type of a metric's source.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum MetricSourceType {
    /// CPU or memory of the workload's pods.
    #[default]
    Resource,
    /// CPU or memory of one container in each pod.
    ContainerResource,
    /// A custom metric with a value for each pod.
    Pods,
    /// A custom metric of another object, such as the requests to an Ingress.
    Object,
    /// A metric of no object, such as the length of a queue.
    External,
}

/// CPU or memory of the workload's pods.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ResourceMetricSource {
    /// `cpu` or `memory`.
    pub name: String,
    /// The value to keep.
    pub target: MetricTarget,
}

/// CPU or memory of one container in each pod.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ContainerResourceMetricSource {
    /// `cpu` or `memory`.
    pub name: String,
    /// The container's name.
    pub container: String,
    /// The value to keep.
    pub target: MetricTarget,
}

/// A custom metric with a value for each pod.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct PodsMetricSource {
    /// Name and labels.
    pub metric: MetricIdentifier,
    /// The value to keep.
    pub target: MetricTarget,
}

/// A custom metric of another object, such as the requests to an Ingress.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ObjectMetricSource {
    /// The object that is measured.
    pub described_object: CrossVersionObjectReference,
    /// Name and labels.
    pub metric: MetricIdentifier,
    /// The value to keep.
    pub target: MetricTarget,
}

/// A metric of no object, such as the length of a queue.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ExternalMetricSource {
    /// Name and labels.
    pub metric: MetricIdentifier,
    /// The value to keep.
    pub target: MetricTarget,
}

/// Names a custom metric.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct MetricIdentifier {
    /// A key of the annotation `skep.io/metrics`, or the name of a Prometheus metric.
    pub name: String,
    /// Labels of the Prometheus series.
    #[serde(skip_serializing_if = "is_default")]
    pub selector: Option<LabelSelector>,
}

/// The value at which an autoscaler keeps a metric.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct MetricTarget {
    /// Indicates which of the other fields is set.
    pub r#type: MetricTargetType,
    /// The metric as it is.
    #[serde(skip_serializing_if = "is_default")]
    pub value: Option<Quantity>,
    /// The metric for each pod.
    #[serde(skip_serializing_if = "is_default")]
    pub average_value: Option<Quantity>,
    /// Usage in percent of the requests.
    #[serde(skip_serializing_if = "is_default")]
    pub average_utilization: Option<i32>,
}

/// How a target is stated.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum MetricTargetType {
    /// As `averageUtilization`.
    #[default]
    Utilization,
    /// As `value`.
    Value,
    /// As `averageValue`.
    AverageValue,
}

/// The last reading of a metric.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct MetricStatus {
    /// Indicates which of the other fields is set.
    pub r#type: MetricSourceType,
    /// CPU or memory of the workload's pods.
    #[serde(skip_serializing_if = "is_default")]
    pub resource: Option<ResourceMetricStatus>,
    /// CPU or memory of one container in each pod.
    #[serde(skip_serializing_if = "is_default")]
    pub container_resource: Option<ContainerResourceMetricStatus>,
    /// A custom metric with a value for each pod.
    #[serde(skip_serializing_if = "is_default")]
    pub pods: Option<PodsMetricStatus>,
    /// A custom metric of another object, such as the requests to an Ingress.
    #[serde(skip_serializing_if = "is_default")]
    pub object: Option<ObjectMetricStatus>,
    /// A metric of no object, such as the length of a queue.
    #[serde(skip_serializing_if = "is_default")]
    pub external: Option<ExternalMetricStatus>,
}

/// The last reading of a metric of type Resource.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ResourceMetricStatus {
    /// `cpu` or `memory`.
    pub name: String,
    /// The reading.
    pub current: MetricValueStatus,
}

/// The last reading of a metric of type ContainerResource.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ContainerResourceMetricStatus {
    /// `cpu` or `memory`.
    pub name: String,
    /// The container's name.
    pub container: String,
    /// The reading.
    pub current: MetricValueStatus,
}

/// The last reading of a metric of type Pods.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct PodsMetricStatus {
    /// Name and labels.
    pub metric: MetricIdentifier,
    /// The reading.
    pub current: MetricValueStatus,
}

/// The last reading of a metric of type Object.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ObjectMetricStatus {
    /// The object that is measured.
    pub described_object: CrossVersionObjectReference,
    /// Name and labels.
    pub metric: MetricIdentifier,
    /// The reading.
    pub current: MetricValueStatus,
}

/// The last reading of a metric of type External.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ExternalMetricStatus {
    /// Name and labels.
    pub metric: MetricIdentifier,
    /// The reading.
    pub current: MetricValueStatus,
}

/// A reading.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct MetricValueStatus {
    /// The metric as it is.
    #[serde(skip_serializing_if = "is_default")]
    pub value: Option<Quantity>,
    /// The metric for each pod.
    #[serde(skip_serializing_if = "is_default")]
    pub average_value: Option<Quantity>,
    /// Usage in percent of the requests.
    #[serde(skip_serializing_if = "is_default")]
    pub average_utilization: Option<i32>,
}

/// Refers to an object in the autoscaler's namespace.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct CrossVersionObjectReference {
    /// Such as `apps/v1`.
    #[serde(skip_serializing_if = "is_default")]
    pub api_version: String,
    /// Such as `Deployment`.
    pub kind: String,
    /// The object's name.
    pub name: String,
}
