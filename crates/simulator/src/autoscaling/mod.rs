//! Runs the real autoscalers against simulated load and simulated providers.

mod machines;
mod pods;
mod report;
mod state;

pub(crate) use skep_controllers::node_autoscaler::ADVANCE_EVERY as TICK;
use skep_controllers::{Transaction, events, node_autoscaler::RESIZE_EVERY};

use crate::Simulation;
pub use report::{AutoscalerReport, CostReport, ScalingReport};
pub(crate) use state::Autoscaling;

/// Called at each [`TICK`].
pub(crate) fn tick(simulation: &mut Simulation) {
    let resizes = simulation.now.as_secs().is_multiple_of(RESIZE_EVERY.as_secs());
    pods::tick(simulation);
    machines::tick(simulation, resizes);
    if resizes {
        simulation
            .autoscaling
            .report
            .sample(&simulation.state, RESIZE_EVERY);
    }
}

fn commit(simulation: &mut Simulation, transaction: Transaction) {
    let (change, notes) = transaction.into_parts();
    let is_applied = change.is_none_or(|change| simulation.write(vec![change]).iter().all(Result::is_ok));
    if is_applied && !notes.is_empty() {
        simulation.write(events::record(&simulation.state, &notes, "", simulation.wall()));
    }
}
