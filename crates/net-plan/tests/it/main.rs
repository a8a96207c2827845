//! The planner: golden rules of each kind of service and policy, and rules that are compared with plain definitions.

#![expect(clippy::unwrap_used, reason = "a test that fails says where")]
#![expect(clippy::needless_pass_by_value, reason = "JSON is written in place")]

mod balancer;
mod cluster;
mod cluster_policies;
mod configs;
mod connections;
mod cuts;
mod definition;
mod facts;
mod kernel;
mod memory;
mod mesh;
mod policies;
mod properties;
mod reach;
mod script;
mod services;
mod wireguard;
