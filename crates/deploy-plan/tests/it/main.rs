//! The rules of plans, by tables and properties. A model stands in for the cluster.
#![expect(clippy::unwrap_used, reason = "tests say what they expect by unwrapping it")]

mod applications;
mod model;
mod properties;
mod stacks;
