//! Does what a step says. There are no choices left here, only I/O.

use std::{
    collections::BTreeMap,
    net::Ipv4Addr,
    sync::{Arc, atomic::AtomicBool},
};

use skep_agent_node::{
    Events, Link, Machine, NodeIdentity, Note, Objects, PodAddresses,
    config::AgentConfig,
    spec::{self, Facts},
    volumes::Volumes,
};
use skep_agent_runtime::{ImageInfo, Runtime, RuntimeError, blocking::blocking};
use skep_agent_storage::{self as storage, Storage, StorageError};
use skep_api::Container;
use tokio::sync::Semaphore;

use super::{
    Connector, image, image_volumes, in_use, logs,
    outcome::{Outcome, Problem, Seen},
    start, stop,
    tokens::{PodSources, Tokens},
};
use crate::{
    devices::Devices,
    images::Images,
    network::Network,
    pods::{
        check::{self, CheckError, Target},
        lifecycle::{Action, Desired, HOLDER, Hook, Namespaces, VolumeState},
    },
};

/// The handles and node-wide limits with which a pod's actions are executed.
pub(crate) struct Executor {
    pub(crate) config: Arc<AgentConfig>,
    pub(crate) identity: Arc<NodeIdentity>,
    pub(crate) machine: Arc<Machine>,
    pub(crate) addresses: Arc<PodAddresses>,
    pub(crate) events: Arc<Events>,
    pub(crate) link: Arc<Link>,
    pub(crate) objects: Arc<Objects>,
    pub(crate) runtime: Arc<dyn Runtime>,
    pub(crate) volumes: Volumes,
    pub(crate) storage: Arc<Storage>,
    pub(crate) images: Arc<Images>,
    pub(crate) exchange: skep_image_transfer::Node,
    pub(crate) devices: Arc<Devices>,
    pub(crate) network: Arc<Network>,
    pub(crate) connector: Arc<Connector>,
    /// Limits how many containers are created and started concurrently.
    pub(crate) starts: Semaphore,
    /// Set if the engine may not lower OOM scores on this machine; trying again costs a failed start each time.
    pub(crate) oom_score_refused: AtomicBool,
}

/// What an action needs to know besides itself.
#[derive(Clone)]
pub(super) struct Job {
    pub(super) executor: Arc<Executor>,
    pub(super) desired: Desired,
    pub(super) address: Option<Ipv4Addr>,
    /// The engine's id of the pod's holder.
    pub(super) holder: Option<String>,
    /// For the start of an ephemeral container: the namespaces that it joins.
    pub(super) joins: Option<Namespaces>,
    /// The sandbox of containers that are started now.
    pub(super) sandbox: String,
    /// Images that are there, by container.
    pub(super) images: BTreeMap<String, ImageInfo>,
    /// Volumes are there already and only need new contents.
    pub(super) volumes_ready: bool,
    pub(super) tokens: Arc<Tokens>,
}

/// What is seen; or what is seen nevertheless, and what failed.
pub(super) type Done = Result<Vec<Seen>, (Vec<Seen>, Problem)>;

impl Job {
    /// Does the action to its end.
    pub(super) async fn execute(self, action: Action) -> Outcome {
        let work = action.work();
        let done = match action {
            Action::SetUpVolumes => self.set_up_volumes().await,
            Action::TearDownVolumes => self.tear_down_volumes().await,
            Action::EnsureImage { container, attempt } => image::ensure(&self, &container, attempt).await,
            Action::StartHolder => start::holder(&self).await,
            Action::Start {
                container,
                attempt,
                crashes,
            } => start::container(&self, &container, attempt, crashes).await,
            Action::Resume { container, id } => start::resume(&self, &container, &id).await,
            Action::PostStart { container, id } => self.post_start(&container, &id).await,
            Action::Stop {
                container,
                id,
                grace,
                pre_stop,
            } => stop::stop(&self, &container, &id, grace, pre_stop).await,
            Action::Resize { container, id } => self.resize(&container, id).await,
            Action::Remove { id } => self.remove(id).await,
            Action::TakeAddress
            | Action::FreeAddress
            | Action::TakeDevices
            | Action::FreeDevices
            | Action::Say(_) => Ok(Vec::new()),
        };
        Outcome::of(work, done)
    }

    /// The container of the pod by name.
    pub(super) fn container(&self, name: &str) -> Option<&Container> {
        self.desired
            .containers()
            .map(|(container, _)| container)
            .find(|container| container.name == name)
    }

    /// Tells of something that happened to the pod.
    pub(super) fn note(&self, container: &str, warning: bool, reason: &'static str, message: String) {
        let container = if container == HOLDER { "" } else { container };
        let note = Note {
            container: container.to_owned(),
            warning,
            reason,
            message,
        };
        self.executor.events.pod(&self.desired.pod, note);
    }

    /// Facts about the node that pods can refer to.
    pub(super) fn facts(&self) -> Facts {
        Facts {
            node_name: self.executor.config.node_name.clone(),
            host_ip: self.executor.addresses.host_ip(),
            pod_address: self.address,
            ipv6: self
                .executor
                .network
                .ipv6_of(&self.desired.pod, &self.executor.machine.facts())
                .unwrap_or_default(),
            allocatable: self.executor.machine.facts().allocatable.clone(),
            service_links: Vec::new(),
        }
    }

    /// A container to ask.
    pub(super) fn target(&self, container: &Container, id: &str) -> Target {
        let network = match self.address {
            _ if self.desired.pod.spec.host_network => {
                check::Network::Node(self.executor.machine.subscribe())
            }
            Some(address) => {
                check::Network::Pod(self.executor.network.primary().address(address).to_string())
            }
            None => check::Network::Pod(self.executor.addresses.host_ip()),
        };
        Target {
            runtime: Arc::clone(&self.executor.runtime),
            id: id.to_owned(),
            network,
            container: Arc::new(container.clone()),
        }
    }

    async fn renew_tokens(&self) {
        if let Err(status) = self.tokens.renew(&self.executor.link, &self.desired.pod).await {
            let message = format!(
                "No token for the service account, trying again: {}",
                status.message()
            );
            self.note("", true, "FailedToken", message);
        }
    }

    async fn set_up_volumes(&self) -> Done {
        // No container starts before its volumes are there.
        if let Some(obstacle) = self.desired.pod.spec.obstacle().filter(|_| !self.volumes_ready) {
            let lacks_driver = self
                .desired
                .pod
                .spec
                .volumes
                .iter()
                .any(|volume| volume.foreign.unsupported().is_some());
            let reason = if lacks_driver {
                "FailedMount"
            } else {
                "FailedCreatePodSandBox"
            };
            self.note("", true, reason, obstacle.clone());
            return Err((
                vec![Seen::Volumes(VolumeState::Unknown)],
                Problem::new(reason, obstacle),
            ));
        }
        self.renew_tokens().await;
        let tokens = Arc::clone(&self.tokens);
        let executor = Arc::clone(&self.executor);
        let pod = Arc::clone(&self.desired.pod);
        let facts = self.facts();
        let refresh = self.volumes_ready;
        let result = blocking(move || {
            let sources = PodSources {
                objects: &executor.objects,
                tokens: &tokens,
            };
            if refresh {
                executor.volumes.refresh(&pod, &sources, &facts).map(drop)
            } else {
                executor.volumes.set_up(&pod, &sources, &facts).map(drop)
            }
        });
        let result = async {
            if !refresh {
                storage::attach(&self.executor.storage, &self.desired.pod).await?;
                image_volumes::set_up(self).await?;
            }
            result.await.map_err(StorageError::from)
        };
        match result.await {
            Ok(()) => Ok(vec![Seen::Volumes(VolumeState::Ready {
                sources: self.desired.sources,
            })]),
            Err(error) => {
                let message = format!("MountVolume.SetUp failed: {error}");
                self.note("", true, "FailedMount", message.clone());
                let state = if self.volumes_ready {
                    Vec::new()
                } else {
                    vec![Seen::Volumes(VolumeState::Unknown)]
                };
                Err((state, Problem::new("FailedMount", message)))
            }
        }
    }

    async fn tear_down_volumes(&self) -> Done {
        in_use::check(self)
            .await
            .map_err(|problem| (Vec::new(), problem))?;
        let executor = Arc::clone(&self.executor);
        let uid = self.desired.pod.metadata.uid.clone();
        // An empty cgroup is no reason to keep the pod.
        if let Err(error) = executor.runtime.remove_cgroup(&uid).await {
            tracing::warn!(pod = %self.desired.pod.metadata.key(), %error, "cannot remove the pod's cgroup");
        }
        let removed = async {
            storage::csi::release_pod(&self.executor.storage, &uid).await?;
            blocking(move || executor.volumes.tear_down(&uid))
                .await
                .map_err(StorageError::from)
        };
        removed
            .await
            .map(|()| vec![Seen::Volumes(VolumeState::Absent)])
            .map_err(|error| {
                self.note("", true, "FailedUnMount", error.to_string());
                (Vec::new(), Problem::new("FailedUnMount", error.to_string()))
            })
    }

    async fn post_start(&self, name: &str, id: &str) -> Done {
        let container = self.container(name);
        let handler = container.and_then(|container| container.lifecycle.as_ref()?.post_start.as_ref());
        let hook = match (container, handler) {
            (Some(container), Some(handler)) => check::hook(&self.target(container, id), handler).await,
            _ => Ok(()),
        };
        let hook = match hook {
            Ok(()) => Hook::Done,
            Err(CheckError::NotRun(words)) => {
                let error = RuntimeError::Unavailable(words);
                return Err((Vec::new(), Problem::engine("FailedPostStartHook", &error)));
            }
            Err(CheckError::Failed(error)) => {
                self.note(
                    name,
                    true,
                    "FailedPostStartHook",
                    format!("PostStartHook failed: {error}"),
                );
                Hook::Failed(error)
            }
        };
        Ok(vec![Seen::Hook(id.to_owned(), hook)])
    }

    async fn resize(&self, name: &str, id: String) -> Done {
        let Some(container) = self.container(name) else {
            return Ok(Vec::new());
        };
        let pod = &self.desired.pod;
        let own_cpus = self.executor.devices.grant(&pod.metadata.uid, name).own_cpus;
        let resized = self
            .executor
            .runtime
            .resize(&id, spec::container_cgroup(pod, container, own_cpus));
        resized
            .await
            .map_err(|error| (Vec::new(), Problem::engine("ResizeError", &error)))?;
        self.note(name, false, "Resized", format!("Resized container {name}"));
        Ok(vec![Seen::Resized(id, container.resources.clone())])
    }

    async fn remove(&self, id: String) -> Done {
        match self.executor.runtime.remove(&id).await {
            Ok(()) => {
                logs::unlink(&self.executor, &self.desired.pod, &id).await;
                Ok(vec![Seen::Gone(id)])
            }
            Err(error) => Err((Vec::new(), Problem::engine("FailedRemove", &error))),
        }
    }
}
