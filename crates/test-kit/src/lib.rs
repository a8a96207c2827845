//! Builders of valid objects for tests: each starts with realistic defaults, so that a test only sets what it is about.
//!
//! ```
//! use skep_test_kit::{node, pod};
//!
//! let small = node("a").cpu("1").build();
//! let web = pod("web").cpu("250m").label("app", "web").node("a").ready().build();
//! assert_eq!(web.spec.node_name, small.metadata.name);
//! ```

pub mod heap;
mod job;
mod meta;
mod node;
mod plain;
mod pod;
mod service;
mod sets;
mod workload;

use std::time::Duration;

use skep_api::{Quantity, Time};

pub use job::{CronJobBuilder, JobBuilder, cron_job, job};
pub use node::{NodeBuilder, node};
pub use plain::{ConfigMapBuilder, NamespaceBuilder, SecretBuilder, config_map, namespace, noise, secret};
pub use pod::{PodBuilder, pod};
pub use service::{ServiceBuilder, service};
pub use sets::{DaemonSetBuilder, StatefulSetBuilder, daemon_set, stateful_set};
pub use workload::{DeploymentBuilder, ReplicaSetBuilder, deployment, replica_set};

/// The time at which tests begin: 2026-01-01T00:00:00Z.
pub fn start() -> Time {
    Time::from_secs(1_767_225_600)
}

/// This many seconds after [`start`].
pub fn at(secs: u64) -> Time {
    start().plus(Duration::from_secs(secs))
}

/// Parses a quantity such as `250m` or `1Gi`.
///
/// # Panics
/// If the text is not a quantity.
pub fn quantity(text: &str) -> Quantity {
    text.parse().unwrap_or_else(|error| panic!("{error}"))
}
