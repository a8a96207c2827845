//! Autoscaling beyond Kubernetes' fields: where custom metrics come from, time windows, and the marks on nodes and pods.
//!
//! An autoscaler's settings are annotations, so that its manifest stays valid for other tools. Admission and the controller
//! read them with one parser.

mod metric;
mod source;
mod window;

use std::collections::BTreeMap;

use serde_json::Value;

pub use crate::marks::{METRICS, POWER_OFF, SCALE_DOWN, WINDOWS};
use crate::{
    HorizontalPodAutoscaler,
    errors::Errors,
    path::Path,
    rollout::{document, fields::reported},
};

pub use metric::Metric;
pub use source::{Origin, Source};
pub use window::TimeWindow;

/// Node annotation: with `true`, the node autoscaler keeps the node.
pub const SCALE_DOWN_DISABLED: &str = "cluster-autoscaler.kubernetes.io/scale-down-disabled";

/// Pod annotation: `false` keeps the pod's node; `true` lets the node go although the pod has local data or no controller.
pub const SAFE_TO_EVICT: &str = "cluster-autoscaler.kubernetes.io/safe-to-evict";

/// The most metrics, time windows or policies of an autoscaler.
pub(crate) const ITEMS_MAX: usize = 32;

/// The settings in an autoscaler's annotations.
#[derive(Clone, Debug, Default)]
pub struct Extensions {
    /// By the name of the metric.
    pub sources: BTreeMap<String, Source>,
    /// The first open one applies.
    pub windows: Vec<TimeWindow>,
}

impl Extensions {
    /// The settings of an admitted autoscaler.
    pub fn of(autoscaler: &HorizontalPodAutoscaler) -> Self {
        Self::parse(autoscaler, &Path::ROOT, &mut Errors::default())
    }

    /// Reads the annotations, which are found at `path`.
    pub(crate) fn parse(autoscaler: &HorizontalPodAutoscaler, path: &Path<'_>, errors: &mut Errors) -> Self {
        let mut read = |key: &str| {
            reported(
                document(autoscaler.metadata.annotations.get(key)?),
                &path.key(key),
                errors,
            )
        };
        let metrics = read(METRICS);
        let windows = read(WINDOWS);
        let mut found = Self::default();
        match metrics {
            Some(Value::Object(entries)) => {
                for (name, value) in entries {
                    let source = Source::parse(&value, &path.key(METRICS).field(&name), errors);
                    found.sources.extend(source.map(|source| (name, source)));
                }
            }
            Some(_) => errors.invalid(
                &path.key(METRICS),
                "should be a mapping such as `jobs: {service: queue, path: /length}`",
            ),
            None => {}
        }
        match windows {
            Some(Value::Array(items)) if (1..=ITEMS_MAX).contains(&items.len()) => {
                for (index, item) in items.iter().enumerate() {
                    found.windows.extend(TimeWindow::parse(
                        item,
                        &autoscaler.spec,
                        &path.key(WINDOWS).index(index),
                        errors,
                    ));
                }
            }
            Some(_) => errors.invalid(
                &path.key(WINDOWS),
                format!("should be a list of 1 to {ITEMS_MAX} time windows"),
            ),
            None => {}
        }
        found
    }
}
