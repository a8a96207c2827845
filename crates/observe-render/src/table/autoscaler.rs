//! Horizontal pod autoscalers as table rows.

use skep_api::{HorizontalPodAutoscaler, MetricSpec, MetricStatus, Time};

use super::{AGE, Column, NAME, shown};
use crate::{age::age, cells::or_none};

pub(super) const COLUMNS: &[Column] = &[
    NAME,
    shown("REFERENCE", "string", "The workload that is scaled."),
    shown("TARGETS", "string", "Reading and target of each metric."),
    shown("MINPODS", "string", "The lower bound."),
    shown("MAXPODS", "integer", "The upper bound."),
    shown("REPLICAS", "integer", "The workload's replicas."),
    AGE,
];

pub(super) fn row(autoscaler: &HorizontalPodAutoscaler, now: Time) -> Vec<String> {
    let spec = &autoscaler.spec;
    vec![
        autoscaler.metadata.name.clone(),
        format!("{}/{}", spec.scale_target_ref.kind, spec.scale_target_ref.name),
        or_none(targets(autoscaler).join(", ")),
        spec.min_replicas.unwrap_or(1).to_string(),
        spec.max_replicas.to_string(),
        autoscaler.status.current_replicas.to_string(),
        age(now, autoscaler.metadata.creation_timestamp),
    ]
}

/// Such as `cpu: 93%/70%`.
pub(crate) fn targets(autoscaler: &HorizontalPodAutoscaler) -> Vec<String> {
    let status = &autoscaler.status;
    let is_current = status.observed_generation == autoscaler.metadata.generation;
    let metrics = autoscaler
        .spec
        .metrics
        .iter()
        .filter_map(MetricSpec::metric)
        .enumerate();
    metrics
        .map(
            |(index, metric)| match status.current_metrics.get(index).and_then(MetricStatus::current) {
                Some(reading) if is_current => format!("{metric}: {reading}/{}", metric.target),
                _ => format!("{metric}: <unknown>/{}", metric.target),
            },
        )
        .collect()
}
