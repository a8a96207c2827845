//! Answers monitors, such as NVIDIA's DCGM exporter, which container has which device.

use skep_api::{Container, Pod};
use skep_sys::Locked;

use super::{
    Plugins,
    messages::{Allocatable, ContainerResources, PodList, PodName, PodResources, ResourceDevices},
};
use crate::devices::{ids::Ids, pool::CPU};

impl Plugins {
    pub(super) fn list_pods(&self) -> PodList {
        let pods = self.roster.all().into_iter().filter(|pod| !pod.is_terminal());
        PodList {
            pods: pods.map(|pod| self.describe_pod(&pod)).collect(),
        }
    }

    pub(super) fn get_pod(&self, PodName { name, namespace }: &PodName) -> Result<PodList, String> {
        let mut list = self.list_pods();
        list.pods
            .retain(|pod| pod.name == *name && pod.namespace == *namespace);
        if list.pods.is_empty() {
            return Err(format!("this node has no pod {namespace:.63}/{name:.253}"));
        }
        Ok(list)
    }

    pub(super) fn allocatable(&self) -> Allocatable {
        let present = Ids::from_iter(
            self.devices
                .lock()
                .pools()
                .map(|(name, pool)| (name.to_owned(), pool.present())),
        );
        self.describe(&present)
    }

    fn describe_pod(&self, pod: &Pod) -> PodResources {
        let held = self.devices.held(&pod.metadata.uid).unwrap_or_default();
        let describe = |container: &Container| {
            let Allocatable { devices, cpus } =
                held.of(&container.name).map_or_default(|ids| self.describe(ids));
            ContainerResources {
                name: container.name.clone(),
                devices,
                cpus,
            }
        };
        PodResources {
            name: pod.metadata.name.clone(),
            namespace: pod.metadata.namespace.clone(),
            containers: pod.spec.lasting_containers().map(describe).collect(),
        }
    }

    /// As the kubelet, with an entry for each device.
    fn describe(&self, ids: &Ids) -> Allocatable {
        let mut described = Allocatable::default();
        for (resource, ids) in ids {
            if resource == CPU {
                described
                    .cpus
                    .extend(ids.iter().filter_map(|id| id.parse::<i64>().ok()));
                continue;
            }
            let connection = self.connection(resource).ok();
            described.devices.extend(ids.iter().map(|id| {
                ResourceDevices {
                    resource: resource.clone(),
                    ids: vec![id.clone()],
                    topology: connection
                        .as_ref()
                        .and_then(|connection| connection.topology.locked().get(id).cloned()),
                }
            }));
        }
        described
    }
}
