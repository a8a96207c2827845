//! Decides whether pods run with crun, which starts containers faster than runc but refuses some machines and engines.

use std::{
    collections::BTreeSet,
    path::Path,
    sync::{Arc, Mutex},
    time::Duration,
};

use skep_agent_node::{NodeHealth, NodeIdentity, Roster, config::AgentConfig};
use skep_agent_runtime::{ContainerSpec, HOLDER_COMMAND, HOLDER_IMAGE, RunState, Runtime, RuntimeError};
use skep_sys::{Locked, systemctl};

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
    /// The uids of the pods with a container that only runc could start.
    refused: Mutex<BTreeSet<String>>,
}

/// The state of crun on a node: in use, or the reason against it.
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
            refused: Mutex::default(),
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

    /// Records that runc has started a container after crun had failed to, and checks whether crun still works at all.
    pub(crate) fn note_refusal(self: &Arc<Self>, pod_uid: &str) {
        self.refused.locked().insert(pod_uid.to_owned());
        self.probe_again();
    }

    /// True while the node has a pod that crun has refused. Forgets the pods that are gone.
    pub(crate) fn has_refused_pods(&self, roster: &Roster) -> bool {
        let mut refused = self.refused.locked();
        refused.retain(|uid| roster.by_uid(uid).is_some());
        !refused.is_empty()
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

/// True if the machine with this root directory has the program, whether its engine knows that or not.
pub(crate) fn is_installed(root: &Path) -> bool {
    systemctl::services_find(root, CRUN)
}
