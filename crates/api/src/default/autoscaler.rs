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
    if let Some(stated) = &spec.behavior {
        // In Kubernetes the default of this window is the controller's, and is not written into the object.
        let mut scale_down = spec.scale_down();
        scale_down.stabilization_window_seconds = stated
            .scale_down
            .as_ref()
            .and_then(|rules| rules.stabilization_window_seconds);
        spec.behavior = Some(HorizontalPodAutoscalerBehavior {
            scale_up: Some(spec.scale_up()),
            scale_down: Some(scale_down),
        });
    }
}
