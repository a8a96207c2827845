//! The autoscalers' state between ticks.

use std::{collections::BTreeMap, time::Duration};

use skep_controllers::autoscaler::History;

use super::report::ScalingReport;

/// The autoscalers' memory, and the figures so far.
#[derive(Default)]
pub(crate) struct Autoscaling {
    /// By the uid of an autoscaler: the time of its next evaluation, and its history.
    pub(super) autoscalers: BTreeMap<String, (Duration, History)>,
    pub(crate) report: ScalingReport,
}
