//! The control-plane server: API, admission, agent sessions, and the leader's controllers and scheduler.
//!
//! [`run`] starts it, and gives each part the handles that it uses. The modules stand in levels, and import only downwards:
//! protocols (`listeners`, `grpc`, `rest`, `dashboard`), the leader's `tasks`, services (`agent_sessions`, `write`, `read`, …),
//! identity, and the `replica` of the state. `tests/tests/layers.rs` has the order.

mod agent_registry;
mod agent_sessions;
mod alerts;
mod audit;
mod authorize;
mod blocking;
mod client_process;
mod clock;
mod config;
mod dashboard;
mod dynamic_admission;
mod error;
mod failure;
mod format;
mod grpc;
mod history;
mod hooks;
mod identity;
mod image_policy;
mod images;
mod join;
mod listeners;
mod login;
mod members;
mod membership;
mod metrics;
mod network;
mod offline;
mod outbound;
mod peers;
mod pod_security;
mod read;
mod replica;
mod rest;
mod run;
mod scale;
mod seal;
mod shared_settings;
mod shares;
mod stamp;
mod streams;
mod tasks;
mod telemetry;
mod usage;
mod verdict;
mod write;

pub use audit::AuditConfig;
pub use config::{
    AccessConfig, ClusterConfig, DashboardConfig, NetworkConfig, OpenHook, ServerConfig, StartMode,
};
pub use error::ServerError;
pub use identity::server_name_in;
pub use network::{MachineNetwork, check_ranges, free_ranges};
pub use offline::{
    Recovered, SnapshotSummary, check_home, holds_cluster, inspect, recover, restore, seal_home,
    sealing_keys, service_range, survey,
};
pub use run::{Ready, Running, run, run_copy};
pub use seal::{Opener, key_file, label_of};
pub use skep_access::{audit::Policy as AuditPolicy, oidc::OidcConfig};
pub use skep_controllers::{Rebalancing, Scoring};
pub use skep_observe_history::Retention;
pub use skep_server_node_providers::config::AutoscalingConfig;
pub use skep_store::{BackupConfig, Successor};
