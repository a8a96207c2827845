//! The control-plane server: API, admission, agent sessions, and the leader's controllers and scheduler.
//!
//! [`run`] starts it. `read` and `write` implement the API for clients, `sessions` and `streams` the communication with
//! agents; `leader` runs the controllers and the scheduler on the leading server. `Core` is their shared state.

mod alerts;
mod audit;
mod authorize;
mod autoscaling;
mod bootstrap;
mod certificates;
mod checks;
mod clock;
mod config;
mod core;
mod dashboard;
mod doors;
mod error;
mod failure;
mod format;
mod history;
mod home;
mod image_policy;
mod images;
mod join;
mod leader;
mod long;
mod members;
mod mesh;
mod metrics;
mod network;
mod offline;
mod outbound;
mod peers;
mod pod_api;
mod pod_security;
mod read;
mod rest;
mod routes;
mod run;
mod seal;
mod secrets;
mod services;
mod sessions;
mod stamp;
mod streams;
mod tunnels;
mod upgrade;
mod webhooks;
mod what_if;
mod write;

pub use audit::AuditConfig;
pub use authorize::AccessConfig;
pub use config::{Begin, ClusterConfig, NetworkConfig, ServerConfig};
pub use error::ServerError;
pub use network::{MachineNetwork, check_ranges};
pub use offline::{Kept, Recovered, check_home, holds_cluster, inspect, recover, restore, seal_home};
pub use run::{Ready, Running, run};
pub use seal::{Opener, key_file, label_of};
pub use skep_access::{audit::Policy as AuditPolicy, oidc::OidcConfig};
pub use skep_controllers::{Rebalancing, Scoring};
pub use skep_history::Retention;
pub use skep_providers::config::AutoscalingConfig;
pub use skep_store::{BackupConfig, Successor};

pub use offline::survey;
