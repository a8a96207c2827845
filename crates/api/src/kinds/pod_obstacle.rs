//! Fields of a pod that Kubernetes accepts, and that no node of skep can honour.

use crate::{OsName, PodSpec, StorageMedium};

impl PodSpec {
    /// Why no node can run the pod: the field, the fault and the remedy. Admission warns of it, and the pod waits.
    pub fn obstacle(&self) -> Option<String> {
        if self.host_users == Some(false) {
            return Some(
                "hostUsers: the engine gives no pod a user namespace of its own; remove the field".to_owned(),
            );
        }
        if self.os.as_ref().is_some_and(|os| os.name != OsName::Linux) {
            return Some("os.name: skep's nodes run Linux".to_owned());
        }
        if !self.resource_claims.is_empty() {
            return Some(
                "resourceClaims: skep allocates no devices by claims; request a node's device in resources.limits, such as nvidia.com/gpu: 1".to_owned(),
            );
        }
        self.volumes.iter().enumerate().find_map(|(index, volume)| {
            if let Some(source) = volume.foreign.unsupported() {
                return Some(format!(
                    "volumes[{index}].{source}: skep has no such driver; claim a volume of a storage class"
                ));
            }
            match &volume.empty_dir.as_ref()?.medium {
                StorageMedium::Other(medium) => Some(format!(
                    "volumes[{index}].emptyDir.medium: skep has no medium {medium:?}; write Memory, or leave it out"
                )),
                StorageMedium::Disk | StorageMedium::Memory => None,
            }
        })
    }
}
