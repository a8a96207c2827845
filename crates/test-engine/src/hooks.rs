//! The points at which a simulation observes the engine and injects faults.

use std::time::Duration;

use skep_agent_runtime::{Container, ContainerEventKind};

/// Observes an engine's containers, and defines its images. Hooks run under the engine's lock, and must not call it.
pub trait Hooks: Send + Sync + 'static {
    /// Called before a new container is stored; may change it, also its id.
    fn creating(&self, _container: &mut Container) {}

    /// Called when a container has started, died or been removed.
    fn changed(&self, _container: &Container, _kind: ContainerEventKind) {}

    /// Whether an image exists although the engine does not list it.
    fn has_image(&self, _image: &str) -> bool {
        false
    }

    /// The time after which an image's program succeeds; `None` if it runs until it is stopped.
    fn exits_after(&self, _image: &str) -> Option<Duration> {
        None
    }
}

/// The connection of one run of an agent to the engine.
pub trait Connection: Send + Sync + 'static {
    /// False once the agent is gone: its requests fail, and it gets no events.
    fn is_open(&self) -> bool {
        true
    }

    /// The time until a request takes effect, and again until its answer arrives.
    fn latency(&self, _request: Request) -> Duration {
        Duration::ZERO
    }
}

/// The requests to the engine, by how long they may take.
#[derive(Clone, Copy, Debug)]
pub enum Request {
    /// Creates or starts a container.
    Launch,
    /// Stops a container, with this grace period.
    Stop(Duration),
    /// Any other request.
    Quick,
}

/// No observer, no latency and no faults.
pub(crate) struct Defaults;

impl Hooks for Defaults {}

impl Connection for Defaults {}
