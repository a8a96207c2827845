//! Defaults of horizontal pod autoscalers.

use crate::{
    HorizontalPodAutoscaler, HorizontalPodAutoscalerBehavior, MetricSpec, MetricTarget, ResourceMetricSource,
    autoscaling::WINDOWS,
};

pub(crate) fn autoscaler(autoscaler: &mut HorizontalPodAutoscaler) {
    let spec = &mut autoscaler.spec;
    spec.min_replicas.get_or_insert(1);
    if spec.metrics.is_empty() && !autoscaler.metadata.annotations.contains_key(WINDOWS) {
        let target = MetricTarget {
            average_utilization: Some(80),
            ..MetricTarget::default()
        };
        let resource = Some(ResourceMetricSource {
            name: "cpu".to_owned(),
            target,
        });
        spec.metrics.push(MetricSpec {
            resource,
            ..MetricSpec::default()
        });
    }
    if spec.behavior.is_some() {
        spec.behavior = Some(HorizontalPodAutoscalerBehavior {
            scale_up: Some(spec.scale_up()),
            scale_down: Some(spec.scale_down()),
        });
    }
}
