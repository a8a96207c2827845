//! Validates horizontal pod autoscalers.

use super::{meta, selector};
use crate::{
    CrossVersionObjectReference, HorizontalPodAutoscaler, HorizontalPodAutoscalerSpec, HpaScalingRules,
    MetricSourceType, MetricSpec, MetricTargetType, Quantity, Reason,
    autoscaling::{Extensions, ITEMS_MAX, METRICS, Metric, Origin, WINDOWS},
    errors::Errors,
    path::Path,
    suggest,
};

pub(crate) fn check(autoscaler: &HorizontalPodAutoscaler, root: &Path<'_>, errors: &mut Errors) {
    let extensions = annotations(autoscaler, &root.field("metadata.annotations"), errors);
    let spec = &autoscaler.spec;
    let path = root.field("spec");
    reference(&spec.scale_target_ref, &path.field("scaleTargetRef"), errors);
    bounds(spec, &extensions, &path, errors);
    length(spec.metrics.len(), &path.field("metrics"), errors);
    for (index, one) in spec.metrics.iter().enumerate() {
        metric(one, &path.field("metrics").index(index), errors);
    }
    rules(&spec.scale_up(), &path.field("behavior.scaleUp"), errors);
    rules(&spec.scale_down(), &path.field("behavior.scaleDown"), errors);
}

fn annotations(autoscaler: &HorizontalPodAutoscaler, path: &Path<'_>, errors: &mut Errors) -> Extensions {
    for key in autoscaler
        .metadata
        .annotations
        .keys()
        .filter(|key| ![METRICS, WINDOWS].contains(&key.as_str()))
    {
        if let Some(meant) = key
            .strip_prefix("skep.io/")
            .and_then(|name| suggest::closest(name, ["metrics", "windows"].into_iter()))
        {
            errors.push(
                &path.key(key),
                Reason::Unknown,
                format!("is not a known setting; did you mean `skep.io/{meant}`?"),
            );
        }
    }
    let extensions = Extensions::parse(autoscaler, path, errors);
    for (name, source) in &extensions.sources {
        let mut metrics = autoscaler.spec.metrics.iter().filter_map(MetricSpec::metric);
        let queries_pods = matches!(source.origin, Origin::Pods(_));
        let problem = match metrics.find(|metric| metric.custom.is_some() && metric.name == name) {
            None => "is not the name of a Pods, Object or External metric in spec.metrics",
            Some(metric) if queries_pods && !metric.is_per_pod() => {
                "has podPort, which is for metrics of type Pods"
            }
            Some(metric) if !queries_pods && metric.is_per_pod() && source.path.is_some() => {
                "needs a value for each pod: write podPort in place of service"
            }
            Some(_) => continue,
        };
        errors.invalid(&path.key(METRICS).field(name), problem);
    }
    extensions
}

fn bounds(spec: &HorizontalPodAutoscalerSpec, extensions: &Extensions, path: &Path<'_>, errors: &mut Errors) {
    let min = spec.min_replicas.unwrap_or(1);
    let max = spec.max_replicas;
    meta::non_negative(min, &path.field("minReplicas"), errors);
    if max < 1 {
        errors.invalid(&path.field("maxReplicas"), "must be stated, and at least 1");
    } else if max < min {
        errors.invalid(
            &path.field("maxReplicas"),
            format!("{max} is less than minReplicas, which is {min}"),
        );
    }
    let by_metric = spec
        .metrics
        .iter()
        .filter_map(MetricSpec::metric)
        .any(|metric| !metric.is_per_pod());
    let by_window = extensions.windows.iter().any(|window| window.min_replicas > 0);
    if min == 0 && !by_metric && !by_window {
        let message = "0 needs an Object or External metric, or a time window with a minimum: nothing else would start a pod again";
        errors.forbidden(&path.field("minReplicas"), message);
    }
}

fn reference(reference: &CrossVersionObjectReference, path: &Path<'_>, errors: &mut Errors) {
    meta::required(&reference.kind, &path.field("kind"), errors);
    meta::reference(&reference.name, &path.field("name"), errors);
}

fn length(count: usize, path: &Path<'_>, errors: &mut Errors) {
    if count > ITEMS_MAX {
        errors.push(
            path,
            Reason::TooLong,
            format!("has {count} items, {ITEMS_MAX} are allowed"),
        );
    }
}

fn metric(spec: &MetricSpec, path: &Path<'_>, errors: &mut Errors) {
    for (r#type, field, is_set) in [
        (MetricSourceType::Resource, "resource", spec.resource.is_some()),
        (
            MetricSourceType::ContainerResource,
            "containerResource",
            spec.container_resource.is_some(),
        ),
        (MetricSourceType::Pods, "pods", spec.pods.is_some()),
        (MetricSourceType::Object, "object", spec.object.is_some()),
        (MetricSourceType::External, "external", spec.external.is_some()),
    ] {
        let path = path.field(field);
        match (r#type == spec.r#type, spec.metric()) {
            (true, Some(metric)) => source(&metric, &path, errors),
            (true, None) => errors.required(&path, format!("is missing, as the type is {:?}", spec.r#type)),
            (false, _) if is_set => errors.forbidden(
                &path,
                format!("must be left out, as the type is {:?}", spec.r#type),
            ),
            (false, _) => {}
        }
    }
}

fn source(metric: &Metric<'_>, path: &Path<'_>, errors: &mut Errors) {
    if let Some(custom) = metric.custom {
        meta::required(metric.name, &path.field("metric.name"), errors);
        if let Some(labels) = &custom.selector {
            selector::check(labels, &path.field("metric.selector"), errors);
        }
    } else if metric.name.is_empty() {
        errors.required(&path.field("name"), "is missing; write cpu or memory");
    } else if !["cpu", "memory"].contains(&metric.name) {
        errors.warn(
            &path.field("name"),
            format!("`{}` is not measured: nodes report cpu and memory", metric.name),
        );
    }
    if let Some(container) = metric.container {
        meta::reference(container, &path.field("container"), errors);
    }
    if let Some(object) = metric.object {
        reference(object, &path.field("describedObject"), errors);
    }
    target(metric, &path.field("target"), errors);
}

fn target(metric: &Metric<'_>, path: &Path<'_>, errors: &mut Errors) {
    use MetricTargetType::{AverageValue, Utilization, Value};
    let target = metric.target;
    let stated = metric.target.r#type;
    let (other, allowed) = match metric.r#type {
        MetricSourceType::Resource | MetricSourceType::ContainerResource => {
            (Utilization, "Utilization or AverageValue")
        }
        MetricSourceType::Pods => (AverageValue, "AverageValue"),
        MetricSourceType::Object | MetricSourceType::External => (Value, "Value or AverageValue"),
    };
    if stated != AverageValue && stated != other {
        return errors.invalid(
            &path.field("type"),
            format!("must be {allowed} for a metric of type {:?}", metric.r#type),
        );
    }
    let percent = target
        .average_utilization
        .map(|percent| Quantity::from_units(percent.into()));
    for (r#type, field, amount) in [
        (Utilization, "averageUtilization", percent),
        (Value, "value", target.value),
        (AverageValue, "averageValue", target.average_value),
    ] {
        let path = path.field(field);
        match (r#type == stated, amount) {
            (true, None) => errors.required(&path, format!("is missing, as the type is {stated:?}")),
            (true, Some(amount)) if amount.millis() <= 0 => {
                errors.invalid(&path, format!("{amount} is not above 0"));
            }
            (false, Some(amount)) if r#type != AverageValue && r#type != other && amount.millis() > 0 => {
                errors.warn(&path, format!("has no effect, as the type is {stated:?}"));
            }
            (false, Some(_)) => {
                errors.forbidden(&path, format!("must be left out, as the type is {stated:?}"));
            }
            _ => {}
        }
    }
}

fn rules(rules: &HpaScalingRules, path: &Path<'_>, errors: &mut Errors) {
    meta::between(
        rules.stabilization_window_seconds.unwrap_or(0),
        0,
        3600,
        &path.field("stabilizationWindowSeconds"),
        errors,
    );
    if let Some(tolerance) = rules.tolerance.filter(Quantity::is_negative) {
        errors.invalid(&path.field("tolerance"), format!("{tolerance} is below 0"));
    }
    let path = path.field("policies");
    length(rules.policies.len(), &path, errors);
    for (index, policy) in rules.policies.iter().enumerate() {
        let path = path.index(index);
        meta::between(policy.value, 1, i32::MAX.into(), &path.field("value"), errors);
        meta::between(
            policy.period_seconds,
            1,
            1800,
            &path.field("periodSeconds"),
            errors,
        );
    }
}
