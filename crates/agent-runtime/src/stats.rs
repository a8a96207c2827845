//! Usage as the engine reports it, for containers whose cgroup files the agent cannot see.

use async_trait::async_trait;
use skep_proto::{NetworkUsage, Usage};

use super::RuntimeError;

/// One reading of a container or a machine.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Stats {
    /// CPU, memory and disk.
    pub usage: Usage,
    /// `None` without an interface of its own.
    pub network: Option<NetworkUsage>,
}

/// The engine's statistics.
#[async_trait]
pub trait EngineStats: Send + Sync {
    /// The totals of a container, without rates; `None` unless it runs.
    async fn read(&self, id: &str) -> Result<Option<Stats>, RuntimeError>;

    /// The size of a container's writable layer and log. Expensive.
    async fn disk_bytes(&self, id: &str) -> Result<u64, RuntimeError>;
}
