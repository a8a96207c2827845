//! Decides whether pods run with crun, which starts containers faster than runc but refuses some machines and engines.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use skep_agent_node::{NodeHealth, NodeIdentity, config::AgentConfig};
use skep_agent_runtime::{ContainerSpec, HOLDER_COMMAND, HOLDER_IMAGE, RunState, Runtime, RuntimeError};
use skep_sys::Locked;

/// The name under which the engine has to know the runtime.
pub(crate) const CRUN: &str = "crun";

/// Starts of containers wait for the probe.
const PROBE_TIMEOUT: Duration = Duration::from_secs(60);

/// The probe of the engine's crun, and its result.
pub(crate) struct Crun {
    config: Arc<AgentConfig>,
    identity: Arc<NodeIdentity>,
    health: Arc<NodeHealth>,
    runtime: Arc<dyn Runtime>,
    /// `None` until crun has been probed on the present engine.
    verdict: Mutex<Option<Result<(), String>>>,
    probing: tokio::sync::Mutex<()>,
}

/// Whether a node uses crun, or why not.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum CrunState {
    /// By a flag, or because the administrator has given the engine another default than runc.
    Unwanted,
    Unregistered,
    Unprobed,
    Failed(String),
    InUse,
}

impl Crun {
    pub(crate) fn new(
        config: Arc<AgentConfig>,
        identity: Arc<NodeIdentity>,
        health: Arc<NodeHealth>,
        runtime: Arc<dyn Runtime>,
    ) -> Self {
        Self {
            config,
            identity,
            health,
            runtime,
            verdict: Mutex::default(),
            probing: tokio::sync::Mutex::default(),
        }
    }

    pub(crate) fn state(&self) -> CrunState {
        let engine = self.health.engine();
        match self.verdict.locked().clone() {
            _ if !self.config.prefers_crun || engine.default_runtime != "runc" => CrunState::Unwanted,
            _ if !engine.runtimes.iter().any(|name| name == CRUN) => CrunState::Unregistered,
            None => CrunState::Unprobed,
            Some(Err(why)) => CrunState::Failed(why),
            Some(Ok(())) => CrunState::InUse,
        }
    }

    /// Probes crun if that is due.
    pub(crate) async fn is_usable(&self) -> bool {
        let _alone = self.probing.lock().await;
        if self.state() == CrunState::Unprobed {
            let verdict = match tokio::time::timeout(PROBE_TIMEOUT, Box::pin(self.probe())).await {
                Ok(Err(RuntimeError::Unavailable(_))) => None,
                Ok(result) => Some(result.map_err(|error| error.to_string())),
                Err(_) => Some(Err("its container hangs".to_owned())),
            };
            *self.verdict.locked() = verdict;
            self.health.changed.notify_one();
        }
        self.state() == CrunState::InUse
    }

    /// Drops the verdict, and probes in the background.
    pub(crate) fn probe_again(self: &Arc<Self>) {
        *self.verdict.locked() = None;
        if self.state() == CrunState::Unprobed {
            let this = Arc::clone(self);
            tokio::spawn(async move { this.is_usable().await });
        }
    }

    /// Starts and stops a container with limits.
    async fn probe(&self) -> Result<(), RuntimeError> {
        let spec = ContainerSpec {
            name: format!(
                "skep_crun-probe_{}_{}",
                self.config.node_name,
                self.identity.cluster()
            ),
            labels: self.identity.labels(),
            image: HOLDER_IMAGE.to_owned(),
            entrypoint: vec![HOLDER_COMMAND.to_owned()],
            network_disabled: true,
            cpu_shares: 1024,
            cpu_limit_millis: 1000,
            memory_limit_bytes: 32 << 20,
            runtime: CRUN.to_owned(),
            ..ContainerSpec::default()
        };
        self.runtime.ensure_holder_image().await?;
        let id = self.runtime.create(&spec).await?;
        let outcome = self.start_and_stop(&id).await;
        outcome.and(self.runtime.remove(&id).await)
    }

    async fn start_and_stop(&self, id: &str) -> Result<(), RuntimeError> {
        self.runtime.start(id).await?;
        match self.runtime.container(id).await?.map(|found| found.state) {
            Some(RunState::Running { .. }) => self.runtime.stop(id, Duration::ZERO).await,
            _ => Err(RuntimeError::Engine("its container has ended at once".to_owned())),
        }
    }
}
