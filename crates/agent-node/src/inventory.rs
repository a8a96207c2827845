//! The running containers, kept from the engine's lists and events: a reading inspects only the containers that have changed.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex, MutexGuard},
};

use skep_agent_runtime::{Container, ContainerId, ContainerNetwork, RunState, Runtime};
use skep_api::Time;
use skep_sys::Locked;

use crate::spec::{ContainerKind, ContainerLabels, label};

/// The node's running containers.
#[derive(Debug, Default)]
pub struct Inventory(Mutex<Cache>);

#[derive(Debug, Default)]
struct Cache {
    runs: BTreeMap<ContainerId, Arc<Run>>,
    /// Containers with an event since they were inspected.
    changed: BTreeSet<ContainerId>,
}

/// One run of a container; totals start again with the next.
#[derive(Debug, PartialEq, Eq)]
pub struct Run {
    /// The engine's id of the container.
    pub id: ContainerId,
    /// Its first process.
    pub pid: i32,
    /// The pod that it belongs to.
    pub pod_uid: String,
    /// `None` for the holder of the pod's namespaces.
    pub name: Option<String>,
    /// True for the one container that has the pod's interface.
    pub owns_network: bool,
    /// The labels that name its shim, if it shares one: the pod's namespace, and the value of [`label::SHIM`].
    pub shared_shim: Option<(String, String)>,
    started: Time,
}

impl Inventory {
    /// Takes the engine's complete list.
    pub fn replace(&self, containers: &[Container]) {
        *self.lock() = Cache {
            runs: containers.iter().filter_map(entry).collect(),
            changed: BTreeSet::new(),
        };
    }

    /// Notes an event of a container.
    pub fn invalidate(&self, id: &str) {
        self.lock().changed.insert(id.to_owned());
    }

    /// Inspects the changed containers. If this fails or is cancelled, the engine's next list makes up for it.
    pub async fn refresh(&self, runtime: &dyn Runtime) {
        let next = || self.lock().changed.pop_first();
        while let Some(id) = next() {
            let Ok(found) = runtime.container(&id).await else {
                return;
            };
            let mut known = self.lock();
            known.runs.remove(&id);
            known.runs.extend(found.as_ref().and_then(entry));
        }
    }

    /// A snapshot of the running containers.
    pub fn runs(&self) -> Vec<Arc<Run>> {
        self.lock().runs.values().cloned().collect()
    }

    fn lock(&self) -> MutexGuard<'_, Cache> {
        self.0.locked()
    }
}

fn entry(container: &Container) -> Option<(ContainerId, Arc<Run>)> {
    let RunState::Running { started } = container.state else {
        return None;
    };
    let labels = ContainerLabels::parse(&container.labels)?;
    let run = Run {
        id: container.id.clone(),
        pid: container.pid,
        pod_uid: labels.pod_uid,
        name: (labels.kind != ContainerKind::Holder).then_some(labels.container_name),
        owns_network: container.network != ContainerNetwork::Shared,
        shared_shim: container
            .labels
            .get(label::SHIM)
            .map(|shim| (labels.pod_namespace, shim.clone())),
        started,
    };
    Some((run.id.clone(), Arc::new(run)))
}
