//! Simulates a whole cluster: the real state, scheduler and controllers, with simulated nodes.
//!
//! A [`Scenario`] defines the nodes, the workloads, and failures over time. [`Simulation`] runs it, and the [`Report`]
//! shows where pods ended up, how long they waited and what was moved. The result depends only on the scenario and the
//! seed. There is no clock and no I/O.

mod admit;
mod agents;
mod autoscaling;
mod error;
mod load;
mod observer;
mod rehearsal;
mod report;
mod scalars;
mod scenario;
mod simulation;
mod stamp;
mod steps;
mod waits;
mod what_if;

pub use autoscaling::{AutoscalerReport, CostReport, ScalingReport};
pub use error::ScenarioError;
pub use load::Load;
pub use rehearsal::{Rehearsal, Setback};
pub use report::{PendingGroup, PoolReport, Report, WorkloadReport};
pub use scalars::{Named, Span};
pub use scenario::{NodeGroup, Policy, Scale, Scenario, Step, Timing};
pub use simulation::Simulation;
pub use waits::Waits;
pub use what_if::{Impact, Live, Obstacle, Prediction, WhatIf, WhatIfError};
