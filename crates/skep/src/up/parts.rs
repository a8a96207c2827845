//! Runs server and agent together: if one ends, both do.

use std::{
    future::Future,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use anyhow::{Context, anyhow};
use skep_agent::{AgentConfig, AgentError, ServerAddress, TlsFiles};
use skep_client::errors;
use skep_server::{Ready, ServerConfig, ServerError};
use skep_sys::Backoff;
use skep_upgrade::Host;
use tokio::{
    signal::unix::{Signal, SignalKind, signal},
    sync::{Notify, oneshot},
    task::{JoinError, JoinSet},
};
use tokio_util::sync::CancellationToken;

use super::{join::certify_own_node, notify};
use crate::shutdown::{LocalNode, is_machine_going_down};

/// Timeout for the parts to end.
const DRAIN: Duration = Duration::from_secs(20);

/// The pauses between the starts of an agent that fails.
const RESTART_MIN: Duration = Duration::from_secs(2);
const RESTART_MAX: Duration = Duration::from_secs(30);

/// The name of a part, and its result.
type PartExit = (&'static str, anyhow::Result<()>);

/// The running parts.
pub(crate) struct Parts {
    tasks: JoinSet<PartExit>,
    /// `None` without a server.
    ready: Option<oneshot::Receiver<Ready>>,
    /// Started once the server answers.
    agent: Option<AgentConfig>,
    /// The node, once its agent has started, unless it takes no part in shutdowns.
    node: Option<LocalNode>,
    host: Option<Host>,
    shutdown: CancellationToken,
}

impl Parts {
    /// Starts the server, and the agent once the server answers.
    pub(super) fn start(server: ServerConfig, agent: AgentConfig) -> Self {
        Self {
            agent: Some(agent),
            ..Self::server(server)
        }
    }

    /// Starts only a server.
    pub(crate) fn server(mut server: ServerConfig) -> Self {
        let locked = Arc::new(Notify::new());
        server.locked = Some(locked.clone());
        tokio::spawn(async move {
            locked.notified().await;
            notify::locked();
        });
        let (sender, ready) = oneshot::channel();
        let mut parts = Self::none(Some(ready));
        parts.host.clone_from(&server.host);
        let shutdown = parts.shutdown.clone();
        parts.add("server", async move {
            skep_server::run(server, sender, shutdown).await.map_err(advise)
        });
        parts
    }

    /// Starts only an agent.
    pub(crate) fn agent(agent: AgentConfig) -> Self {
        let mut parts = Self {
            host: agent.host.clone(),
            agent: Some(agent),
            ..Self::none(None)
        };
        parts.start_agent(None);
        parts
    }

    fn none(ready: Option<oneshot::Receiver<Ready>>) -> Self {
        Self {
            tasks: JoinSet::new(),
            ready,
            agent: None,
            node: None,
            host: None,
            shutdown: CancellationToken::new(),
        }
    }

    /// `socket` is that of the server in this process.
    fn start_agent(&mut self, socket: Option<PathBuf>) {
        let Some(agent) = self.agent.take() else { return };
        self.node = LocalNode::of(&agent);
        if let Some(node) = self.node.clone() {
            tokio::spawn(node.follow_systemd());
        }
        let shutdown = self.shutdown.clone();
        self.add("agent", async move {
            match (socket, &agent.server) {
                (Some(socket), ServerAddress::Tls { files, .. }) => {
                    run_beside_member(&agent, &socket, files, &shutdown).await
                }
                _ => Ok(skep_agent::run(agent, shutdown).await?),
            }
        });
    }

    fn add(&mut self, name: &'static str, part: impl Future<Output = anyhow::Result<()>> + Send + 'static) {
        self.tasks.spawn(async move { (name, part.await) });
    }

    /// Calls `up` once the server answers, and ends all parts after a signal or when one ends by itself. If the host asks
    /// for it, ends them and restarts the process.
    ///
    /// # Errors
    /// The error of a part that ended by itself, or if a part does not end in time.
    pub(crate) async fn watch(mut self, up: impl AsyncFnOnce(&Ready)) -> anyhow::Result<()> {
        let mut signals = Signals::new()?;
        let mut up = Some(up);
        let mut ready = self.ready.take();
        let host = self.host.take();
        // A supervisor handles the second signal itself.
        let is_supervised = host.as_ref().is_some_and(Host::is_supervised);
        // Until a server is ready, the unit's `TimeoutStartSec` applies: reading a long log may keep the runtime busy.
        let guard = || {
            if host.is_some() {
                skep_upgrade::start_watchdog(is_supervised);
            }
        };
        if ready.is_none() {
            guard();
        }
        let outcome = loop {
            tokio::select! {
                Ok(server) = server_ready(&mut ready), if up.is_some() => {
                    guard();
                    self.start_agent(Some(server.socket.clone()));
                    if let Some(up) = up.take() {
                        up(&server).await;
                    }
                }
                name = signals.next() => {
                    tokio::select! {
                        () = before_exit(self.node.as_ref(), name) => break Ok(()),
                        name = signals.next(), if !is_supervised => return Err(interrupted(name)),
                    }
                }
                host = restart_requested(host.as_ref()) => return self.restart(host, &mut signals).await,
                Some(ended) = self.tasks.join_next() => break Err(unexpected(ended)),
            }
        };
        notify::stopping();
        self.shutdown.cancel();
        let drained = tokio::select! {
            drained = tokio::time::timeout(DRAIN, self.drain()) => drained.unwrap_or_else(|_| Err(too_slow())),
            name = signals.next(), if !is_supervised => Err(interrupted(name)),
        };
        outcome.and(drained)
    }

    /// systemd is not notified: the service stays active, with the same main process.
    async fn restart(&mut self, host: &Host, signals: &mut Signals) -> anyhow::Result<()> {
        tracing::info!("skep restarts, its containers go on running");
        self.shutdown.cancel();
        let drained = tokio::select! {
            biased;
            _ = signals.next() => return Ok(()),
            drained = tokio::time::timeout(DRAIN, self.drain()) => drained.unwrap_or_else(|_| Err(too_slow())),
        };
        if let Err(error) = drained {
            tracing::warn!("{error:#}");
        }
        Err(host.restart()).context("cannot restart")
    }

    /// Waits until all parts have ended; returns the first error.
    async fn drain(&mut self) -> anyhow::Result<()> {
        let mut outcome = Ok(());
        while let Some(ended) = self.tasks.join_next().await {
            let ended = ended
                .map_err(anyhow::Error::from)
                .and_then(|(name, result)| result.context(name));
            outcome = outcome.and(ended);
        }
        outcome
    }
}

/// Shuts the node down if the signal comes from the machine's shutdown. The server runs on meanwhile, for the node's last reports.
async fn before_exit(node: Option<&LocalNode>, signal: &str) {
    if let Some(node) = node
        && is_machine_going_down().await
    {
        tracing::info!("{signal}: the machine goes down, so skep stops its pods before it ends");
        notify::stopping_within(node.timeout() + DRAIN);
        node.shut_down().await;
    } else {
        tracing::info!("{signal}: skep ends, its containers go on running; another signal ends it at once");
    }
}

fn interrupted(signal: &str) -> anyhow::Error {
    anyhow!("{signal} again: ended before all was done")
}

/// Runs the agent beside a server whose vote the quorum may need. A start that fails is repeated, and does not end the server.
async fn run_beside_member(
    agent: &AgentConfig,
    socket: &Path,
    files: &TlsFiles,
    shutdown: &CancellationToken,
) -> anyhow::Result<()> {
    let mut backoff = Backoff::new(RESTART_MIN, RESTART_MAX);
    loop {
        let certified = certify_own_node(socket.to_owned(), agent.node_name.clone(), files.clone());
        let error = match shutdown.run_until_cancelled(certified).await {
            None => return Ok(()),
            Some(Err(error)) => error,
            Some(Ok(())) => match skep_agent::run(agent.clone(), shutdown.clone()).await {
                ended @ (Ok(()) | Err(AgentError::PartEnded(_))) => return Ok(ended?),
                Err(error) => error.into(),
            },
        };
        tracing::error!(
            "{}",
            errors::after("the server goes on, but this machine's node cannot start", &error)
        );
        shutdown
            .run_until_cancelled(tokio::time::sleep(backoff.next_delay()))
            .await;
    }
}

async fn restart_requested(host: Option<&Host>) -> &Host {
    let Some(host) = host else {
        return std::future::pending().await;
    };
    host.restart_requested().await;
    host
}

/// Waits for the server to be ready; for ever if there is none.
async fn server_ready(
    ready: &mut Option<oneshot::Receiver<Ready>>,
) -> Result<Ready, oneshot::error::RecvError> {
    match ready {
        Some(ready) => ready.await,
        None => std::future::pending().await,
    }
}

/// Adds a remedy to the error of a server that did not start.
fn advise(error: ServerError) -> anyhow::Error {
    match error {
        ServerError::Listen { address, source } => {
            anyhow!("cannot listen on {address}: {source}; choose another address with --listen")
        }
        error => error.into(),
    }
}

fn too_slow() -> anyhow::Error {
    anyhow!("the parts did not end within {} s", DRAIN.as_secs())
}

/// The error for a part that ended unexpectedly.
fn unexpected(ended: Result<PartExit, JoinError>) -> anyhow::Error {
    match ended {
        Ok((name, Ok(()))) => anyhow!("the {name} ended by itself"),
        Ok((name, Err(error))) => error.context(format!("the {name} failed")),
        Err(error) => anyhow!("a part ended by a defect of skep: {error}"),
    }
}

/// Signals that end the process.
struct Signals {
    interrupt: Signal,
    terminate: Signal,
}

impl Signals {
    fn new() -> anyhow::Result<Self> {
        let listen = |kind| signal(kind).context("cannot listen for signals");
        Ok(Self {
            interrupt: listen(SignalKind::interrupt())?,
            terminate: listen(SignalKind::terminate())?,
        })
    }

    async fn next(&mut self) -> &'static str {
        tokio::select! {
            _ = self.interrupt.recv() => "SIGINT",
            _ = self.terminate.recv() => "SIGTERM",
        }
    }
}

pub(crate) fn has_left(error: &anyhow::Error) -> bool {
    matches!(error.downcast_ref::<ServerError>(), Some(ServerError::Left))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parts() -> (Parts, oneshot::Sender<Ready>) {
        let (sender, ready) = oneshot::channel();
        (Parts::none(Some(ready)), sender)
    }

    #[tokio::test]
    async fn a_failing_part_ends_the_others_and_its_error_is_returned() {
        let (mut parts, _ready) = parts();
        let shutdown = parts.shutdown.clone();
        parts.add("agent", async move {
            shutdown.cancelled().await;
            Ok(())
        });
        parts.add("server", async { Err(anyhow!("the port is taken")) });
        let error = parts.watch(async |_: &Ready| {}).await.unwrap_err();
        assert_eq!(format!("{error:#}"), "the server failed: the port is taken");
    }

    #[tokio::test]
    async fn a_part_that_ends_without_a_reason_is_a_failure_too() {
        let (mut parts, _ready) = parts();
        parts.add("agent", async { Ok(()) });
        let error = parts.watch(async |_: &Ready| {}).await.unwrap_err();
        assert_eq!(error.to_string(), "the agent ended by itself");
    }

    #[tokio::test]
    async fn the_ready_callback_runs_once() {
        let (mut parts, ready) = parts();
        let (sender, receiver) = oneshot::channel();
        parts.add("server", async move {
            let address = Ready {
                socket: "/s".into(),
                address: None,
                cluster_id: "c".into(),
                ca: String::new(),
            };
            let _ = ready.send(address);
            let _ = receiver.await;
            Err(anyhow!("done"))
        });
        let mut calls = 0;
        let error = parts
            .watch(async |ready: &Ready| {
                calls += 1;
                assert_eq!(ready.cluster_id, "c");
                let _ = sender.send(());
            })
            .await
            .unwrap_err();
        assert_eq!(
            (calls, format!("{error:#}").as_str()),
            (1, "the server failed: done")
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_part_that_does_not_end_is_not_waited_for_for_ever() {
        let (mut parts, _ready) = parts();
        parts.add("agent", std::future::pending());
        parts.add("server", async { Ok(()) });
        let error = parts.watch(async |_: &Ready| {}).await.unwrap_err();
        assert_eq!(error.to_string(), "the server ended by itself");
    }
}
