//! The interface to the container engine: a narrow trait without any policy.

pub mod blocking;
mod container;
mod container_spec;
mod engine;
mod error;
mod import;
mod stats;
mod storage;
mod stream;

use std::{collections::BTreeMap, path::PathBuf, time::Duration};

use async_trait::async_trait;
use futures::stream::BoxStream;

pub use container::{
    Activity, ActivityKind, Container, ContainerEvent, ContainerEventKind, ContainerNetwork, Process,
    RunState,
};
pub use container_spec::{BlockDevice, CgroupSpec, ContainerSpec, Mount, NetworkMode, PortMapping};
pub use engine::{Credentials, EngineInfo, ImageInfo, Network, NetworkInfo, Usage};
pub use error::RuntimeError;
pub use import::EngineImport;
pub use import::{engine_ids, engine_name, refuse_alias};
pub use stats::{EngineStats, Stats};
pub use storage::{EngineMount, EngineStorage, EngineVolume, VolumeLocation};
pub use stream::{AttachSpec, Exec, ExecInput, ExecSpec, LogOptions, Output};

/// The image of the container that holds a pod's namespaces. Each engine creates it locally.
pub const HOLDER_IMAGE: &str = "skep.io/holder:1";
/// The only program in [`HOLDER_IMAGE`].
pub const HOLDER_COMMAND: &str = "/hold";

/// The engine's id of a container.
pub type ContainerId = String;

/// A container engine. Every call is idempotent: creating what exists, starting what runs, and stopping or removing what is
/// gone succeed.
#[async_trait]
pub trait Runtime: Send + Sync + 'static {
    /// Version and identity of the engine; also serves as a health check. After the engine was replaced, other calls may fail
    /// until this one has succeeded.
    async fn info(&self) -> Result<EngineInfo, RuntimeError>;

    /// A cheap call that passes all of the engine's daemons, and hangs if one of them does.
    async fn ping(&self) -> Result<(), RuntimeError>;

    /// Creates the pod network, or checks that it is as specified; true if it was not.
    async fn ensure_network(&self, network: &Network) -> Result<bool, RuntimeError>;

    /// The networks that overlap this address range.
    async fn networks_at(&self, cidr: &str) -> Result<Vec<NetworkInfo>, RuntimeError>;

    /// Takes a container off a network; it runs on without. One that is not on it is fine.
    async fn leave_network(&self, network: &str, id: &str) -> Result<(), RuntimeError>;

    /// Removes a network without containers. Succeeds if it does not exist.
    async fn remove_network(&self, name: &str) -> Result<(), RuntimeError>;

    /// Its part in persistent volumes; `None` for a simulated engine.
    fn storage(&self) -> Option<&dyn EngineStorage> {
        None
    }

    /// Its statistics of containers; `None` for a simulated engine.
    fn stats(&self) -> Option<&dyn EngineStats> {
        None
    }

    /// Its part in the node's registry; `None` for a simulated engine.
    fn importer(&self) -> Option<&dyn EngineImport> {
        None
    }

    /// Pulls an image.
    async fn pull(&self, image: &str, credentials: Option<&Credentials>) -> Result<(), RuntimeError>;

    /// Looks up an image; `None` if the engine does not have it.
    async fn image(&self, image: &str) -> Result<Option<ImageInfo>, RuntimeError>;

    /// Lists all images.
    async fn images(&self) -> Result<Vec<ImageInfo>, RuntimeError>;

    /// Removes an image that no container uses.
    async fn remove_image(&self, id: &str) -> Result<(), RuntimeError>;

    /// Ensures that [`HOLDER_IMAGE`] exists. Engines that do not need it can do nothing.
    async fn ensure_holder_image(&self) -> Result<(), RuntimeError> {
        Ok(())
    }

    /// Creates a container without starting it. If the name exists already, returns that container's id.
    async fn create(&self, spec: &ContainerSpec) -> Result<ContainerId, RuntimeError>;

    /// Starts a container.
    async fn start(&self, id: &str) -> Result<(), RuntimeError>;

    /// Stops a container, and kills it after `grace`. Returns when it has exited.
    async fn stop(&self, id: &str, grace: Duration) -> Result<(), RuntimeError>;

    /// Removes a container with its log; kills it if it runs.
    async fn remove(&self, id: &str) -> Result<(), RuntimeError>;

    /// Restricts a container to these CPUs, such as `0-2,5`. Succeeds if it does not exist.
    async fn set_cpus(&self, id: &str, cpus: &str) -> Result<(), RuntimeError>;

    /// Changes the weight and limits of a running container; a limit of 0 stays as it is. Succeeds if it does not exist.
    async fn resize(&self, _id: &str, _spec: CgroupSpec) -> Result<(), RuntimeError> {
        Err(RuntimeError::Invalid(
            "this engine cannot resize containers".to_owned(),
        ))
    }

    /// Takes the warnings with which the engine has created or resized this container; for `None`, those of all other calls.
    fn take_warnings(&self, _id: Option<&str>) -> Vec<String> {
        Vec::new()
    }

    /// The file on the node to which a container's log is written; `None` if there is none.
    fn log_file(&self, _id: &str) -> Option<PathBuf> {
        None
    }

    /// A container's resource usage; `None` if it does not exist. Disk usage is expensive, and included only `with_disk`.
    async fn usage(&self, id: &str, with_disk: bool) -> Result<Option<Usage>, RuntimeError>;

    /// The directory on the node with the files that a container has written; `None` if it cannot be found.
    async fn writable_layer(&self, _id: &str) -> Option<PathBuf> {
        None
    }

    /// The process with a container's [`Container::pid`]; `None` if the engine's processes cannot be seen. Blocks, but does not
    /// call the engine.
    fn process(&self, _pid: i32) -> Option<Process> {
        None
    }

    /// Inspects a container; `None` if it does not exist.
    async fn container(&self, id: &str) -> Result<Option<Container>, RuntimeError>;

    /// All containers with these labels, including exited ones.
    async fn containers(&self, labels: &BTreeMap<String, String>) -> Result<Vec<Container>, RuntimeError>;

    /// As [`Runtime::containers`]. The second argument has the containers of an earlier list that have had no event since: they
    /// need no inspection unless their state has changed.
    async fn containers_again(
        &self,
        labels: &BTreeMap<String, String>,
        _known: &BTreeMap<ContainerId, Container>,
    ) -> Result<Vec<Container>, RuntimeError> {
        self.containers(labels).await
    }

    /// All containers with a label of this name, whatever its value.
    async fn labelled(&self, label: &str) -> Result<Vec<Container>, RuntimeError>;

    /// Streams events of containers with these labels. Ends when the engine becomes unavailable.
    async fn events(
        &self,
        labels: &BTreeMap<String, String>,
    ) -> Result<BoxStream<'static, ContainerEvent>, RuntimeError>;

    /// Streams the execs and OOM kills in containers with these labels. Ends when the engine becomes unavailable.
    async fn activity(
        &self,
        _labels: &BTreeMap<String, String>,
    ) -> Result<BoxStream<'static, Activity>, RuntimeError> {
        Ok(Box::pin(futures::stream::pending()))
    }

    /// Streams a container's log.
    async fn logs(
        &self,
        id: &str,
        options: &LogOptions,
    ) -> Result<BoxStream<'static, Result<Output, RuntimeError>>, RuntimeError>;

    /// Runs a command in a container.
    async fn exec(&self, id: &str, spec: &ExecSpec) -> Result<Exec, RuntimeError>;

    /// Sends a signal, by name or number, to the main process of a running container.
    async fn signal(&self, _id: &str, _signal: &str) -> Result<(), RuntimeError> {
        Err(RuntimeError::Invalid(
            "this engine cannot send signals".to_owned(),
        ))
    }

    /// The processes of a running container, as the rows of `ps -ef` with their titles first. Hangs if its shim does.
    async fn processes(&self, _id: &str) -> Result<Vec<Vec<String>>, RuntimeError> {
        Err(RuntimeError::Invalid(
            "this engine cannot list processes".to_owned(),
        ))
    }

    /// The user of a container's first process, by the machine's ids; `None` if the process cannot be seen.
    async fn user(&self, _id: &str) -> Option<skep_api::LinuxContainerUser> {
        None
    }

    /// Attaches to a container's main process. The exit code is the container's, or 0 after detaching.
    async fn attach(&self, _id: &str, _spec: AttachSpec) -> Result<Exec, RuntimeError> {
        Err(RuntimeError::Invalid(
            "this engine cannot attach to containers".to_owned(),
        ))
    }

    /// Creates or updates the cgroup of a pod; returns the parent for its containers.
    async fn ensure_cgroup(
        &self,
        _pod_uid: &str,
        _spec: CgroupSpec,
        _runtime: &str,
    ) -> Result<String, RuntimeError> {
        Err(RuntimeError::Invalid(
            "this engine has no cgroups for pods".to_owned(),
        ))
    }

    /// Removes the cgroup of a pod without containers. Succeeds if it does not exist.
    async fn remove_cgroup(&self, _pod_uid: &str) -> Result<(), RuntimeError> {
        Ok(())
    }
}
