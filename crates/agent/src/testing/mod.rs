//! Fakes for tests of the whole agent: an engine in memory, and a server with scripted sessions.

mod admission_tests;
mod agent_tests;
mod cluster;
mod device_tests;
mod engine_tests;
mod eviction_tests;
mod identity_tests;
mod idle_tests;
mod ingress_tests;
mod limit_tests;
mod membership_tests;
mod network_tests;
mod offline_tests;
mod scene;
mod server;
mod shutdown_tests;
mod token_tests;

pub(crate) use cluster::FakeCluster;
pub(crate) use server::FakeServer;
pub(crate) use skep_test_engine::FakeRuntime;
