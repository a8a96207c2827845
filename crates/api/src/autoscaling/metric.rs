//! [`Metric`]: one view of the five types of metrics.

use std::fmt;

use crate::{
    ContainerResourceMetricStatus, CrossVersionObjectReference, ExternalMetricStatus, MetricIdentifier,
    MetricSourceType, MetricSpec, MetricStatus, MetricTarget, MetricValueStatus, ObjectMetricStatus,
    PodsMetricStatus, Quantity, ResourceMetricStatus,
};

/// A metric of any type, seen alike.
#[derive(Clone, Copy, Debug)]
pub struct Metric<'a> {
    /// The type of the metric's source.
    pub r#type: MetricSourceType,
    /// The name of the resource or of the custom metric.
    pub name: &'a str,
    /// The value to keep.
    pub target: &'a MetricTarget,
    /// For ContainerResource.
    pub container: Option<&'a str>,
    /// For Pods, Object and External.
    pub custom: Option<&'a MetricIdentifier>,
    /// For Object.
    pub object: Option<&'a CrossVersionObjectReference>,
}

impl MetricSpec {
    /// The field that `type` names; `None` if it is missing, which admission refuses.
    pub fn metric(&self) -> Option<Metric<'_>> {
        use MetricSourceType as Type;
        let (name, target, custom) = match self.r#type {
            Type::Resource => self.resource.as_ref().map(|one| (&one.name, &one.target, None)),
            Type::ContainerResource => self
                .container_resource
                .as_ref()
                .map(|one| (&one.name, &one.target, None)),
            Type::Pods => self
                .pods
                .as_ref()
                .map(|one| (&one.metric.name, &one.target, Some(&one.metric))),
            Type::Object => self
                .object
                .as_ref()
                .map(|one| (&one.metric.name, &one.target, Some(&one.metric))),
            Type::External => self
                .external
                .as_ref()
                .map(|one| (&one.metric.name, &one.target, Some(&one.metric))),
        }?;
        Some(Metric {
            r#type: self.r#type,
            name,
            target,
            custom,
            container: self.container_resource.as_ref().map(|one| one.container.as_str()),
            object: self.object.as_ref().map(|one| &one.described_object),
        })
    }
}

impl Metric<'_> {
    /// True if each pod has a value, so that there is none at zero replicas.
    pub fn is_per_pod(&self) -> bool {
        !matches!(self.r#type, MetricSourceType::Object | MetricSourceType::External)
    }

    /// The status for a reading, or for the lack of one.
    pub fn status(&self, current: Option<MetricValueStatus>) -> MetricStatus {
        let mut status = MetricStatus {
            r#type: self.r#type,
            ..MetricStatus::default()
        };
        let Some(current) = current else { return status };
        let name = self.name.to_owned();
        let metric = self.custom.cloned().unwrap_or_default();
        let container = self.container.unwrap_or_default().to_owned();
        let described_object = self.object.cloned().unwrap_or_default();
        match self.r#type {
            MetricSourceType::Resource => status.resource = Some(ResourceMetricStatus { name, current }),
            MetricSourceType::ContainerResource => {
                status.container_resource = Some(ContainerResourceMetricStatus {
                    name,
                    container,
                    current,
                });
            }
            MetricSourceType::Pods => status.pods = Some(PodsMetricStatus { metric, current }),
            MetricSourceType::Object => {
                status.object = Some(ObjectMetricStatus {
                    described_object,
                    metric,
                    current,
                });
            }
            MetricSourceType::External => status.external = Some(ExternalMetricStatus { metric, current }),
        }
        status
    }
}

impl MetricStatus {
    /// The reading; `None` if the metric has failed.
    pub fn current(&self) -> Option<&MetricValueStatus> {
        Some(match self.r#type {
            MetricSourceType::Resource => &self.resource.as_ref()?.current,
            MetricSourceType::ContainerResource => &self.container_resource.as_ref()?.current,
            MetricSourceType::Pods => &self.pods.as_ref()?.current,
            MetricSourceType::Object => &self.object.as_ref()?.current,
            MetricSourceType::External => &self.external.as_ref()?.current,
        })
    }
}

impl fmt::Display for Metric<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.container, self.object) {
            (Some(container), _) => write!(f, "{} of container {container}", self.name),
            (_, Some(object)) => write!(f, "{} of {}/{}", self.name, object.kind, object.name),
            (None, None) => f.write_str(self.name),
        }
    }
}

impl fmt::Display for MetricTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        amount(self.average_utilization, self.average_value.or(self.value), f)
    }
}

impl fmt::Display for MetricValueStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        amount(self.average_utilization, self.average_value.or(self.value), f)
    }
}

fn amount(percent: Option<i32>, value: Option<Quantity>, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    match percent {
        Some(percent) => write!(f, "{percent}%"),
        None => write!(f, "{}", value.unwrap_or_default()),
    }
}
