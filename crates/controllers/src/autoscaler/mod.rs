//! The horizontal pod autoscaler, with Kubernetes' algorithm.
//!
//! Metrics are not part of the state, so this is no [`crate::Controller`]: the server and the simulator take readings and call
//! [`evaluate`] at each [`interval`]. Each metric proposes a size; the largest is stabilized, rate-limited and bounded.

mod decision;
mod limits;
mod proposal;
pub mod query;
mod status;
mod target;

use std::time::Duration;

use skep_api::{HorizontalPodAutoscaler, MetricSpec, Pod, Time};
use skep_state::State;

use crate::{Transaction, pods::status_change};

pub use limits::History;
pub use target::{Target, autoscaler_of};

/// Interval between queries for custom metrics, and between status updates that only refresh the readings.
const SYNC_PERIOD: Duration = Duration::from_secs(15);

/// Agents report every 10 s: with this interval a decision follows the load within 15 s.
const RESOURCE_PERIOD: Duration = Duration::from_secs(4);

/// The input of an evaluation.
#[derive(Clone, Copy)]
pub struct Readings<'a> {
    /// The wall clock.
    pub now: Time,
    /// A monotonic clock with any origin.
    pub at: Duration,
    /// The latest sample of a pod, or of its container with this name.
    pub usage: &'a dyn Fn(&Pod, Option<&str>) -> Option<Usage>,
    /// The answer for each of `spec.metrics`, or why there is none. Those for resources are ignored.
    pub custom: &'a [Result<Vec<Series>, String>],
}

/// CPU and memory in use.
#[derive(Clone, Copy, Debug)]
pub struct Usage {
    /// End of the window.
    pub time: Time,
    /// The time over which CPU is averaged.
    pub window: Duration,
    /// Thousandths of a core.
    pub cpu_millis: u64,
    /// The working set.
    pub memory_bytes: u64,
}

/// A value of a custom metric.
#[derive(Clone, Debug, PartialEq)]
pub struct Series {
    /// The name of the pod that it describes, if any.
    pub pod: Option<String>,
    /// Finite and not negative.
    pub value: f64,
}

/// The time between evaluations.
pub fn interval(autoscaler: &HorizontalPodAutoscaler) -> Duration {
    let mut metrics = autoscaler.spec.metrics.iter().filter_map(MetricSpec::metric);
    if metrics.any(|metric| metric.custom.is_some()) {
        SYNC_PERIOD
    } else {
        RESOURCE_PERIOD
    }
}

/// Decides the workload's size. If the transaction is refused, the changes to `history` have to be discarded.
pub fn evaluate(
    state: &State,
    autoscaler: &HorizontalPodAutoscaler,
    readings: &Readings<'_>,
    history: &mut History,
) -> Transaction {
    let mut report = status::Report::new(autoscaler, readings.now);
    let scale = decision::decide(state, readings, history, &mut report);
    let is_due = history
        .written_at
        .is_none_or(|written| written + SYNC_PERIOD <= readings.at);
    if scale.is_none() && !report.is_significant() && (!is_due || report.status == autoscaler.status) {
        return Transaction::default();
    }
    history.written_at = Some(readings.at);
    let status = status_change(HorizontalPodAutoscaler {
        status: report.status,
        ..autoscaler.clone()
    });
    Transaction {
        changes: scale.into_iter().chain([status]).collect(),
        events: report.events,
    }
}
