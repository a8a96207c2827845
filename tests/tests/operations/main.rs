//! Running a cluster: one machine and several, their failures and recovery, and monitoring.

mod cloud_manager;
mod crash_recovery;
mod dashboard;
mod dashboard_operations;
mod failover;
mod fleet;
mod growth;
mod idle;
mod monitoring;
mod node_identity;
mod outages;
mod partitions;
mod reset;
mod server_identity;
mod single_machine;
mod site;
mod slow_disk;
mod support_bundle;
mod telemetry;
