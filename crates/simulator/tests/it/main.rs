//! Tests of the simulator.

mod autoscaling;
mod scenarios;
