//! Executes the actions of a step. There are no choices left here, only I/O.

use std::sync::Arc;

use skep_agent_node::volumes::VolumeError;
use skep_agent_runtime::{RuntimeError, blocking::blocking};
use skep_agent_storage::{self as storage, StorageError};
use skep_api::{Kind, Pod};

use super::{
    image, image_volumes, in_use,
    job::Job,
    logs,
    outcome::{ActionResult, Observation, Outcome, Problem},
    resize, start, stop,
    tokens::PodSources,
};
use crate::pods::{
    check::{self, CheckError},
    lifecycle::{Action, Hook, VolumeState},
};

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
            Action::PreStop { container, id, grace } => {
                stop::run_hook(&self, &container, &id, grace).await;
                Ok(Vec::new())
            }
            Action::Stop {
                container,
                id,
                grace,
                pre_stop,
            } => stop::stop(&self, &container, &id, grace, pre_stop).await,
            Action::Resize { container, id } => resize::container(&self, &container, &id).await,
            Action::ResizePod { runs } => resize::pod(&self, &runs).await,
            Action::Remove { id } => self.remove(id).await,
            Action::TakeAddress
            | Action::FreeAddress
            | Action::TakeDevices
            | Action::FreeDevices
            | Action::EmitEvent(_) => Ok(Vec::new()),
        };
        Outcome::of(work, done)
    }

    async fn renew_tokens(&self) {
        if let Err(status) = self.tokens.renew(&self.executor.link, &self.desired.pod).await {
            let message = format!(
                "No token for the service account, trying again: {}",
                status.message()
            );
            self.emit_event("", true, "FailedToken", message);
        }
    }

    async fn set_up_volumes(&self) -> ActionResult {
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
            self.emit_event("", true, reason, obstacle.clone());
            return Err((
                vec![Observation::Volumes(VolumeState::Unknown)],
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
                self.executor.plugins.open_sockets_for(&self.desired.pod).await;
                image_volumes::set_up(self).await?;
            }
            result.await.map_err(StorageError::from)?;
            if refresh {
                return Ok(());
            }
            storage::show_to_kubelet_readers(&self.executor.storage, &self.desired.pod).await
        };
        match result.await {
            Ok(()) => Ok(vec![Observation::Volumes(VolumeState::Ready {
                sources: self.desired.sources,
            })]),
            Err(error) => {
                let message = set_up_failure(&self.desired.pod, &error);
                self.emit_event("", true, "FailedMount", message.clone());
                let state = if self.volumes_ready {
                    Vec::new()
                } else {
                    vec![Observation::Volumes(VolumeState::Unknown)]
                };
                Err((state, Problem::new("FailedMount", message)))
            }
        }
    }

    async fn tear_down_volumes(&self) -> ActionResult {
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
            .map(|()| vec![Observation::Volumes(VolumeState::Absent)])
            .map_err(|error| {
                self.emit_event("", true, "FailedUnMount", error.to_string());
                (Vec::new(), Problem::new("FailedUnMount", error.to_string()))
            })
    }

    async fn post_start(&self, name: &str, id: &str) -> ActionResult {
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
                self.emit_event(
                    name,
                    true,
                    "FailedPostStartHook",
                    format!("PostStartHook failed: {error}"),
                );
                Hook::Failed(error)
            }
        };
        Ok(vec![Observation::Hook(id.to_owned(), hook)])
    }

    async fn remove(&self, id: String) -> ActionResult {
        match self.executor.runtime.remove(&id).await {
            Ok(()) => {
                logs::unlink(&self.executor, &self.desired.pod, &id).await;
                Ok(vec![Observation::Gone(id)])
            }
            Err(error) => Err((Vec::new(), Problem::engine("FailedRemove", &error))),
        }
    }
}

/// In the kubelet's words, with the volume that lacks an object.
fn set_up_failure(pod: &Pod, error: &StorageError) -> String {
    let missing = match error {
        StorageError::Files(VolumeError::NoConfigMap(name)) => Some((Kind::ConfigMap, name.as_str())),
        StorageError::Files(VolumeError::NoSecret(name)) => Some((Kind::Secret, name.as_str())),
        _ => None,
    };
    let mut volumes = pod.spec.volumes.iter();
    match volumes.find(|volume| volume.config_sources().any(|source| Some(source) == missing)) {
        Some(volume) => format!("MountVolume.SetUp failed for volume {:?} : {error}", volume.name),
        None => format!("MountVolume.SetUp failed: {error}"),
    }
}
