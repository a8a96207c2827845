//! The node agent: runs pods on the machine's Docker engine.
//!
//! A session with a server delivers assignments and takes status reports. A pure function, `step`, compares the desired and
//! observed state of a pod and returns the next actions, which executors carry out through the trait [`skep_agent_runtime::Runtime`].
//! Observed state is rebuilt from container labels, so restarting the agent does not affect containers.
//!
//! The modules form levels, each of which imports only those below: `run` builds the parts and supervises their tasks;
//! `session` and `local` serve the cluster and the machine; managers such as `pods`, `network` and `images` own one subject
//! each. The state that they report to is in `skep_agent_node`. A task's `Handles` list the parts that it may use.

mod alerts;
mod devices;
mod engine;
mod error;
mod eviction;
mod images;
mod local;
mod lock;
mod log_shipping;
mod membership;
mod network;
mod pods;
pub mod reset;
mod run;
mod session;
mod shutdown;
mod status;
mod streams;
#[cfg(test)]
mod testing;
mod upgrade;
mod usage;

use std::sync::Arc;

use skep_agent_docker::Docker;
pub use skep_agent_node::{
    Uplink,
    checkpoint::check_checkpoint,
    config::{
        AgentConfig, Amount, CpuManager, Declared, DeviceDeclaration, EvictionConfig, GPU, GpuConfig,
        ImageGcThresholds, IngressConfig, IsolationConfig, NodeIp, PodNetwork, ServerAddress, Signal,
        SoftThreshold, TlsFiles, host_name, parse_grace_periods, parse_thresholds,
    },
    identity::remembered_node_name,
    spec::is_namespaced_sysctl,
};
pub use skep_net_dns::DomainServers;
use tokio_util::sync::CancellationToken;

pub use devices::{Gpu, parse_cpu_list};
pub use error::AgentError;

/// The Unix socket (mode 0600) on which an agent with this data directory serves `skep.v1.Local`.
pub fn local_socket(data_dir: &std::path::Path) -> std::path::PathBuf {
    skep_agent_node::config::local_socket(data_dir)
}

/// Checks that an agent could start in its data directory, which is not created.
///
/// # Errors
/// If another agent uses the directory, or it has the certificate of another node.
pub fn check_data_dir(config: &AgentConfig) -> Result<(), AgentError> {
    if config.data_dir.exists() {
        let _lock = lock::Lock::take(&config.data_dir)?;
        membership::Membership::open(config)?;
    }
    Ok(())
}

/// Runs an agent until `shutdown` is cancelled. Containers keep running afterwards.
///
/// # Errors
/// If the configuration, the data directory or the engine's address is invalid, or the cluster refuses the machine.
pub async fn run(config: AgentConfig, shutdown: CancellationToken) -> Result<(), AgentError> {
    std::fs::create_dir_all(&config.data_dir).map_err(|source| AgentError::DataDir {
        path: config.data_dir.clone(),
        source,
    })?;
    let host = config
        .docker_host
        .clone()
        .or_else(|| std::env::var("DOCKER_HOST").ok());
    let runtime = host
        .filter(|host| !host.is_empty())
        .map_or_else(Docker::default, |host| Docker::new(&host));
    let dataplane = skep_net_kernel::Kernel::new();
    run::run(config, Arc::new(runtime), Arc::new(dataplane), shutdown).await
}

/// As [`run`], with this engine and this network.
///
/// # Errors
/// As [`run`].
pub async fn run_with(
    config: AgentConfig,
    runtime: Arc<dyn skep_agent_runtime::Runtime>,
    dataplane: Arc<dyn skep_net_kernel::Dataplane>,
    shutdown: CancellationToken,
) -> Result<(), AgentError> {
    run::run(config, runtime, dataplane, shutdown).await
}
