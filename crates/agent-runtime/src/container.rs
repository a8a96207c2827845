//! Containers and events as the engine reports them.

use std::{collections::BTreeMap, path::PathBuf};

use skep_api::Time;

use super::ContainerId;

/// A container of the engine.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Container {
    /// The engine's id.
    pub id: ContainerId,
    /// Its name in the engine.
    pub name: String,
    /// Its labels.
    pub labels: BTreeMap<String, String>,
    /// Name of its image.
    pub image: String,
    /// `sha256:…`
    pub image_id: String,
    /// Its state.
    pub state: RunState,
    /// Process id of its first process on the node; 0 if it is not running, or in a list if its inspection hangs.
    pub pid: i32,
    /// Whose network it is on.
    pub network: ContainerNetwork,
    /// Mounted paths of the node.
    pub mounts: Vec<PathBuf>,
}

/// Whose network a container is on.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum ContainerNetwork {
    /// Its own, which the engine connects to nothing.
    #[default]
    Own,
    /// A bridge of the engine, by name.
    Engine(String),
    /// The node's, or another container's.
    Shared,
}

/// The state of a container.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum RunState {
    /// Created, not started yet.
    #[default]
    Created,
    /// Running.
    Running {
        /// When it started.
        started: Time,
    },
    /// Exited.
    Exited {
        /// Exit code; 128 plus the signal's number where a signal ended it.
        code: i32,
        /// True if the kernel killed it for lack of memory.
        oom_killed: bool,
        /// The engine's message, such as why it could not be started.
        message: String,
        /// When it started, if it did.
        started: Option<Time>,
        /// When it exited.
        finished: Time,
    },
}

/// A container's first process as the kernel shows it, whatever the engine says.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Process {
    /// True if it has exited, also if its shim has not reaped it.
    pub is_dead: bool,
    /// The process id of its shim, if it has one.
    pub shim: Option<i32>,
    /// True if that shim is stopped by a signal, or in uninterruptible sleep.
    pub is_shim_halted: bool,
}

/// A container event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ContainerEvent {
    /// The container's id.
    pub id: ContainerId,
    /// Its labels.
    pub labels: BTreeMap<String, String>,
    /// The kind of event.
    pub kind: ContainerEventKind,
}

/// The type of a container event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ContainerEventKind {
    /// The container was started.
    Started,
    /// The container exited.
    Died,
    /// The kernel killed it or one of its processes for lack of memory.
    OutOfMemory,
    /// The container was removed.
    Removed,
}

/// Something that has happened inside a container.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Activity {
    /// The container's labels.
    pub labels: BTreeMap<String, String>,
    /// The kind of event.
    pub kind: ActivityKind,
}

/// The type of an [`Activity`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ActivityKind {
    /// A client of the engine has started this command; its words are joined with spaces.
    Exec(String),
    /// The kernel has killed a process for lack of memory.
    OutOfMemory,
}
