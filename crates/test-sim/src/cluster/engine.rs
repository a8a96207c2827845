//! A node's container engine: the fake engine with random latency, observed by the invariants. It outlives the agent, and
//! can become unavailable while its containers keep running; a power cut stops them.

use std::{mem, sync::Arc, time::Duration};

use skep_agent_runtime::{Container, ContainerEventKind, ContainerNetwork};
use skep_test_engine::{Connection, FakeRuntime, Hooks, Request};
use skep_test_net::Alive;

use super::invariants::{copies::Copies, volumes::Volumes};
use crate::{random, trace::note};

/// Begins the names of images that do not exist.
pub(super) const BROKEN: &str = "broken:";

/// The prefix of images that succeed after the number of seconds in their tag.
pub(super) const WORK: &str = "work:";

const QUICK: Duration = Duration::from_millis(5);
const SLOW: Duration = Duration::from_millis(800);

/// The engine of a node.
pub(super) struct Engine {
    node: String,
    runtime: FakeRuntime,
    copies: Copies,
}

/// Reports a node's containers to the trace and the invariants.
struct Observer {
    node: String,
    copies: Copies,
    volumes: Volumes,
}

/// A connection with random latency, which closes when the agent is killed.
struct AgentConnection(Alive);

impl Engine {
    pub(super) fn new(node: &str, copies: Copies, volumes: Volumes) -> Arc<Self> {
        let observer = Observer {
            node: node.to_owned(),
            copies: copies.clone(),
            volumes,
        };
        Arc::new(Self {
            node: node.to_owned(),
            runtime: FakeRuntime::with_hooks(&["web:v1"], observer),
            copies,
        })
    }

    /// The engine, as seen by one run of the agent.
    pub(super) fn connect(&self, alive: Alive) -> FakeRuntime {
        self.runtime.through(AgentConnection(alive))
    }

    /// Makes the engine unavailable, or available again. Containers keep running, and no events are sent meanwhile.
    pub(super) fn set_away(&self, away: bool) {
        note!(
            "{}'s engine {}",
            self.node,
            if away { "is away" } else { "is back" }
        );
        self.runtime.set_away(away);
    }

    pub(super) fn is_away(&self) -> bool {
        self.runtime.is_away()
    }

    /// Stops all containers. The agent has ended before, and gets no events.
    pub(super) fn lose_power(&self) {
        self.runtime.reboot();
        self.copies.rebooted(&self.node);
    }

    pub(super) fn all(&self) -> Vec<Container> {
        self.runtime.all()
    }
}

impl Hooks for Observer {
    fn creating(&self, container: &mut Container) {
        // The invariants need ids that are unique across nodes.
        container.id = format!("{:016x}", random::range(0..u64::MAX));
        note!("{} makes {}", self.node, container.name);
        // Mounts would lead an agent to the Unix socket of another. Neither those nor network namespaces are simulated.
        self.volumes.made(&container.id, mem::take(&mut container.mounts));
        container.network = ContainerNetwork::Own;
    }

    fn changed(&self, container: &Container, kind: ContainerEventKind) {
        match kind {
            ContainerEventKind::Started => {
                note!("{} starts {}", self.node, container.name);
                self.copies.starts(&self.node, container);
                self.volumes.starts(&container.id);
            }
            ContainerEventKind::Died => {
                note!("{} stops {}", self.node, container.name);
                self.copies.ended(&container.id);
                self.volumes.ended(&container.id);
            }
            ContainerEventKind::Removed => note!("{} removes {}", self.node, container.name),
            ContainerEventKind::OutOfMemory => {}
        }
    }

    fn has_image(&self, image: &str) -> bool {
        !image.contains(BROKEN)
    }

    fn exits_after(&self, image: &str) -> Option<Duration> {
        let (_, secs) = image.split_once(WORK)?;
        Some(Duration::from_secs(secs.parse().unwrap()))
    }
}

impl Connection for AgentConnection {
    fn is_open(&self) -> bool {
        self.0.is()
    }

    fn latency(&self, request: Request) -> Duration {
        let longest = match request {
            // Now and then a process ignores the signal and is killed at the deadline.
            Request::Stop(grace) if random::permille(100) => grace.max(QUICK),
            Request::Stop(_) | Request::Launch => SLOW,
            Request::Quick => QUICK,
        };
        let micros = u64::try_from(longest.as_micros()).unwrap_or(1000);
        Duration::from_micros(random::range(100..micros / 2))
    }
}
