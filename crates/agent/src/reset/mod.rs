//! Removes skep from a machine: finds and deletes everything that belongs to a data directory.
//!
//! Containers are stopped before their volumes are removed, and mounts are removed before files; symlinks out of the directory
//! are not followed. Each step is idempotent: after a failure, or if somebody has deleted the directory, the next run
//! continues with what is left.

mod daemons;
mod files;
mod owner;
mod proxies;

use std::{
    collections::BTreeSet,
    io,
    path::{Path, PathBuf},
};

use futures::{StreamExt, stream};
use skep_agent_node::spec::{ContainerKind, ContainerLabels, label};
use skep_agent_runtime::{Container, ContainerNetwork, RunState, Runtime, RuntimeError};
use skep_net_kernel::{Dataplane, Kernel};

use crate::error::with_causes;
pub use files::Files;
pub use owner::Elsewhere;

/// The most containers stopped concurrently.
const PARALLEL: usize = 16;

/// A range that contains all networks.
const ANYWHERE: &str = "0.0.0.0/0";

/// Why skep could not be removed from a machine.
#[derive(Debug, thiserror::Error)]
pub enum ResetError {
    /// A daemon uses the directory.
    #[error("{who} uses {directory}: end it first (Ctrl-C, or `systemctl stop` of its service)")]
    InUse {
        /// The directory.
        directory: PathBuf,
        /// The process.
        who: String,
    },
    /// The engine does not answer.
    #[error(
        "cannot see which containers are skep's: start the container engine, or pass --without-engine if it is gone for good"
    )]
    Engine(#[source] RuntimeError),
    /// A file or directory cannot be read.
    #[error("cannot look at {path}")]
    Files {
        /// The file or directory.
        path: PathBuf,
        /// The cause.
        #[source]
        source: io::Error,
    },
    /// Something could not be removed; later steps were not attempted.
    #[error("{}", .0.join("\n"))]
    Left(Vec<String>),
}

/// The resources of skep on a machine.
#[derive(Debug, Default)]
pub struct Footprint {
    /// Containers of the data directory.
    pub containers: Vec<Container>,
    /// Names of their networks.
    pub networks: Vec<String>,
    /// Containers and networks of other data directories, which are kept.
    pub elsewhere: Vec<Elsewhere>,
    /// Skep's mounts below the data directory.
    pub mounts: Vec<PathBuf>,
    /// Skep's files.
    pub files: Vec<Files>,
    /// The directory with the data of persistent volumes, which is kept.
    pub persistent: Option<PathBuf>,
    /// Foreign files and mounts in the directory, which are kept.
    pub foreign_files: Vec<PathBuf>,
    /// Processes that serve Ingresses, names and mutual TLS, also without an agent.
    pub proxies: Vec<i32>,
    /// Whose network in the kernel goes: `CLUSTER/NODE` of the directory.
    pub owners: BTreeSet<String>,
}

impl Footprint {
    /// The number of running containers.
    pub fn running(&self) -> usize {
        let containers = self.containers.iter();
        containers.filter(|container| is_running(container)).count()
    }

    /// True if there is nothing to remove.
    pub fn is_nothing(&self) -> bool {
        self.containers.is_empty()
            && self.networks.is_empty()
            && self.mounts.is_empty()
            && self.proxies.is_empty()
            && self.files.is_empty()
    }
}

/// A locked data directory: no daemon uses it, or can start to.
pub struct Reset {
    data_dir: PathBuf,
    /// Set if the data directory is a symlink: the directory itself is kept.
    kept: Option<PathBuf>,
    engine: Option<Box<dyn Runtime>>,
    _locks: daemons::Locks,
}

impl Reset {
    /// Locks the data directory, which need not exist. Without an engine, only files and mounts are handled.
    ///
    /// # Errors
    /// If a daemon uses the directory.
    pub fn begin(data_dir: &Path, engine: Option<Box<dyn Runtime>>) -> Result<Self, ResetError> {
        let is_linked = data_dir.is_symlink();
        let data_dir = files::real(data_dir);
        Ok(Self {
            kept: is_linked.then(|| data_dir.clone()),
            _locks: daemons::lock(&data_dir)?,
            data_dir,
            engine,
        })
    }

    /// Finds everything that belongs to skep.
    ///
    /// # Errors
    /// If the engine does not answer, or the directory cannot be read.
    pub async fn scan(&self) -> Result<Footprint, ResetError> {
        let mut found = files::scan(&self.data_dir)?;
        self.scan_engine(&mut found).await?;
        found.proxies = proxies::running(&self.data_dir);
        // The directory may have been deleted by hand, with the gate in it.
        let mut networks = found.containers.iter().map(|container| &container.network);
        if files::has_gate(&self.data_dir) || networks.any(|network| *network == ContainerNetwork::Own) {
            found.owners = owner::owners(&self.data_dir, &found.containers);
        }
        Ok(found)
    }

    async fn scan_engine(&self, found: &mut Footprint) -> Result<(), ResetError> {
        if let Some(engine) = &self.engine {
            let containers = engine
                .labelled(label::CLUSTER)
                .await
                .map_err(ResetError::Engine)?;
            let networks = engine.networks_at(ANYWHERE).await.map_err(ResetError::Engine)?;
            let claim = owner::Claim::of(&self.data_dir, daemons::any_agent());
            claim.divide(containers, networks, found);
        }
        Ok(())
    }

    /// Removes the listed resources; `progress` is called for each completed step.
    ///
    /// # Errors
    /// Names what is left and why. Files are kept while a container may use them.
    pub async fn remove(
        &self,
        found: &Footprint,
        mut progress: impl FnMut(String),
    ) -> Result<(), ResetError> {
        if let Some(engine) = &self.engine {
            self.end(&**engine, found).await?;
        }
        for (count, what) in [
            (found.containers.len(), "containers ended and removed"),
            (found.networks.len(), "networks removed"),
        ] {
            if count > 0 {
                progress(format!("{count} {what}"));
            }
        }
        if !found.proxies.is_empty() {
            proxies::end(&self.data_dir).await.map_err(ResetError::Left)?;
            progress("the proxies ended".to_owned());
        }
        for owner in &found.owners {
            let gone = Kernel::new().tear_down(owner).await;
            gone.map_err(|error| {
                ResetError::Left(vec![format!(
                    "the pods' network is left: {}",
                    with_causes(&error)
                )])
            })?;
        }
        let locations = files::locations(&self.data_dir);
        files::unmount(&locations)?;
        if !found.mounts.is_empty() {
            progress(format!("{} mounts taken away", found.mounts.len()));
        }
        files::remove(&self.data_dir, &locations, self.kept.as_deref())?;
        if !found.files.is_empty() {
            progress(format!("files in {} removed", self.data_dir.display()));
        }
        Ok(())
    }

    async fn end(&self, engine: &dyn Runtime, found: &Footprint) -> Result<(), ResetError> {
        // The holder provides the network, which the pod's containers may need to shut down cleanly.
        let (holders, others): (Vec<_>, Vec<_>) = found
            .containers
            .iter()
            .partition(|container| is_holder(container));
        let mut left = Vec::new();
        for group in [others, holders] {
            let ends = stream::iter(group).map(|container| async move {
                let ended = end(engine, container).await;
                ended.map_err(|error| format!("the container {} is left: {error}", container.name))
            });
            let ended: Vec<Result<(), String>> = ends.buffer_unordered(PARALLEL).collect().await;
            left.extend(ended.into_iter().filter_map(Result::err));
        }
        if left.is_empty() {
            for network in &found.networks {
                if let Err(error) = engine.remove_network(network).await {
                    left.push(format!("the network {network} is left: {error}"));
                }
            }
            let mut again = Footprint::default();
            self.scan_engine(&mut again).await?;
            if let Some(container) = again.containers.first() {
                left.push(format!(
                    "{} was made meanwhile: end the skep that runs on this machine, and run this again",
                    container.name
                ));
            }
        }
        if left.is_empty() {
            Ok(())
        } else {
            Err(ResetError::Left(left))
        }
    }
}

/// Stops a container with its pod's grace period, and removes it.
async fn end(engine: &dyn Runtime, container: &Container) -> Result<(), RuntimeError> {
    if is_running(container) {
        let seconds = ContainerLabels::parse(&container.labels).map_or(30, |labels| labels.grace_seconds);
        let grace = skep_agent_node::clock::seconds(seconds);
        engine.stop(&container.id, grace).await?;
    }
    engine.remove(&container.id).await?;
    // A pod with a cgroup has a holder, which is removed last.
    match ContainerLabels::parse(&container.labels).filter(|_| is_holder(container)) {
        Some(labels) => engine.remove_cgroup(&labels.pod_uid).await,
        None => Ok(()),
    }
}

fn is_running(container: &Container) -> bool {
    matches!(container.state, RunState::Running { .. })
}

fn is_holder(container: &Container) -> bool {
    ContainerLabels::parse(&container.labels).is_some_and(|labels| labels.kind == ContainerKind::Holder)
}
