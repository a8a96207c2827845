//! Test fixture: an agent with its engine and its server.

use std::{path::PathBuf, sync::Arc, time::Duration};

use skep_agent_node::config::{AgentConfig, PodNetwork, ServerAddress};
use skep_api::{ConditionStatus, Object, Pod, PodPhase, PodStatus};
use skep_net_kernel::Memory;
use tempfile::TempDir;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use super::{FakeRuntime, FakeServer};
use crate::error::AgentError;

/// An agent with its engine and its server.
pub(super) struct Scene {
    pub(super) dir: TempDir,
    pub(super) runtime: Arc<FakeRuntime>,
    pub(super) network: Arc<Memory>,
    pub(super) server: FakeServer,
    pub(super) agent: Agent,
}

/// A running agent.
pub(super) struct Agent {
    shutdown: CancellationToken,
    task: JoinHandle<Result<(), AgentError>>,
}

impl Agent {
    /// With a long timeout for its server, like an agent that restarts while a server is running.
    pub(super) fn start(dir: &TempDir, runtime: &Arc<FakeRuntime>) -> Self {
        Self::start_with(config(dir), runtime)
    }

    pub(super) fn start_with(config: AgentConfig, runtime: &Arc<FakeRuntime>) -> Self {
        Self::start_on(config, runtime, &Arc::default())
    }

    pub(super) fn start_on(config: AgentConfig, runtime: &Arc<FakeRuntime>, network: &Arc<Memory>) -> Self {
        let shutdown = CancellationToken::new();
        let runtime = Arc::clone(runtime) as Arc<dyn skep_agent_runtime::Runtime>;
        let task = tokio::spawn(crate::run::run(
            config,
            runtime,
            network.clone(),
            shutdown.clone(),
        ));
        Self { shutdown, task }
    }

    pub(super) async fn stop(self) {
        self.shutdown.cancel();
        self.task.await.unwrap().unwrap();
    }

    /// The error with which it ended by itself.
    pub(super) async fn error(self) -> AgentError {
        let ended = tokio::time::timeout(super::server::WAIT_TIMEOUT, self.task).await;
        ended.expect("the agent ends").unwrap().unwrap_err()
    }
}

/// The configuration of an agent whose server listens on the directory's socket.
pub(super) fn config(dir: &TempDir) -> AgentConfig {
    AgentConfig {
        node_name: "n1".to_owned(),
        data_dir: dir.path().join("data"),
        server: ServerAddress::Unix(socket(dir)),
        pod_network: PodNetwork::Engine,
        offline_after: Duration::from_secs(30),
        ..AgentConfig::default()
    }
}

pub(super) fn socket(dir: &TempDir) -> PathBuf {
    dir.path().join("server.sock")
}

pub(super) fn node() -> Object {
    skep_test_kit::node("n1").pod_cidr("10.9.0.0/24").build().into()
}

pub(super) fn pod(name: &str) -> Pod {
    let mut pod = skep_test_kit::pod(name)
        .uid(&format!("uid-{name}"))
        .image("web:v1")
        .node("n1")
        .build();
    pod.spec.termination_grace_period_seconds = 1;
    pod
}

pub(super) fn uid(name: &str) -> String {
    format!("uid-{name}")
}

pub(super) fn is_ready(status: &PodStatus) -> bool {
    status.phase == PodPhase::Running
        && status
            .conditions
            .iter()
            .any(|c| c.r#type == "Ready" && c.status == ConditionStatus::True)
}

pub(super) async fn scene(objects: &[Object]) -> Scene {
    scene_on(PodNetwork::Engine, objects).await
}

/// The same, with pods that are connected in this way.
pub(super) async fn scene_on(pod_network: PodNetwork, objects: &[Object]) -> Scene {
    let dir = tempfile::tempdir().unwrap();
    let runtime = Arc::new(FakeRuntime::new(&["web:v1", "web:v2"]));
    let server = FakeServer::listen(&socket(&dir));
    let network = Arc::default();
    let config = AgentConfig {
        pod_network,
        ..config(&dir)
    };
    let agent = Agent::start_on(config, &runtime, &network);
    server
        .until("a session stands", |reports| reports.sessions == 1)
        .await;
    server.snapshot(&[&[node()], objects].concat()).await;
    Scene {
        dir,
        runtime,
        network,
        server,
        agent,
    }
}

pub(super) async fn until(what: &str, holds: impl Fn() -> bool) {
    let waited = async {
        while !holds() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(super::server::WAIT_TIMEOUT, waited)
        .await
        .unwrap_or_else(|_| panic!("it never came that {what}"));
}
