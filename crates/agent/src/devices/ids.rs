//! A pod's devices by container, stored in a label of each of its containers.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use skep_api::{ResourceHealth, ResourceHealthStatus, ResourceStatus};

/// Device ids by resource.
pub(crate) type Ids = BTreeMap<String, Vec<String>>;

/// Device ids of a pod by container and resource.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct PodDevices {
    pub(super) containers: BTreeMap<String, Ids>,
    /// By resource and id, the devices that are not known to be healthy.
    #[serde(skip)]
    pub(super) impaired: BTreeMap<(String, String), ResourceHealthStatus>,
}

impl PodDevices {
    /// Parses the label; `None` if it is empty.
    pub(crate) fn parse(label: &str) -> Option<Self> {
        let devices: Self = serde_json::from_str(label).ok()?;
        (!devices.containers.is_empty()).then_some(devices)
    }

    /// Without the resources that the pod does not ask for, if it is known: a container that an earlier release has made may have
    /// its image's label. `None` if nothing is left.
    pub(crate) fn requested_by(mut self, pod: Option<&skep_api::Pod>) -> Option<Self> {
        let Some(pod) = pod else { return Some(self) };
        let is_requested = |resource: &str| {
            let mut containers = pod.spec.init_containers.iter().chain(&pod.spec.containers);
            containers.any(|one| {
                one.resources.limits.contains_key(resource) || one.resources.requests.contains_key(resource)
            })
        };
        self.containers.retain(|_, ids| {
            ids.retain(|resource, _| is_requested(resource));
            !ids.is_empty()
        });
        (!self.containers.is_empty()).then_some(self)
    }

    /// Serializes the label.
    pub(crate) fn to_label(&self) -> String {
        serde_json::to_string(self).expect("names and ids are a document")
    }

    /// The container's devices.
    pub(crate) fn of(&self, container: &str) -> Option<&Ids> {
        self.containers.get(container)
    }

    /// The container's devices for its status; CPUs are combined to a range.
    pub(crate) fn status(&self, container: &str) -> Vec<ResourceStatus> {
        let describe = |(name, ids): (&String, &Vec<String>)| {
            let ids = if name == super::pool::CPU {
                vec![super::pool::cpu_list(ids)]
            } else {
                ids.clone()
            };
            ResourceStatus {
                name: name.clone(),
                resources: ids.into_iter().map(|id| self.health(name, id)).collect(),
            }
        };
        self.of(container).into_iter().flatten().map(describe).collect()
    }

    /// All devices of a resource in the pod; init containers may share those of later containers.
    pub(super) fn all(&self, resource: &str) -> BTreeSet<&str> {
        let ids = self.containers.values().filter_map(|ids| ids.get(resource));
        ids.flatten().map(String::as_str).collect()
    }

    /// The resources of which the pod has devices.
    pub(super) fn resources(&self) -> BTreeSet<&str> {
        let names = self.containers.values().flat_map(BTreeMap::keys);
        names.map(String::as_str).collect()
    }

    fn health(&self, resource: &str, id: String) -> ResourceHealth {
        let impaired = self.impaired.get(&(resource.to_owned(), id.clone()));
        ResourceHealth {
            resource_id: id,
            health: impaired.copied().unwrap_or(ResourceHealthStatus::Healthy),
            message: None,
        }
    }
}
