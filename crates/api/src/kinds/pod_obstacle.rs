//! Fields of a pod that Kubernetes accepts, and that no node of skep can honour.

use crate::{OsName, PodSpec, ProcMountType, StorageMedium};

impl PodSpec {
    /// With this label and value on their namespace, pods with `hostUsers: false` also run on nodes that have no user namespace.
    pub const USER_NAMESPACES_OPTIONAL: (&str, &str) = (crate::marks::USER_NAMESPACES, "optional");

    /// What becomes of a pod with `hostUsers: false`.
    pub(crate) fn user_namespace_warning(&self) -> Option<String> {
        let (key, value) = Self::USER_NAMESPACES_OPTIONAL;
        (self.host_users == Some(false)).then(|| format!("hostUsers: only a node with --userns-remap has a user namespace; on others the pod waits, or runs without one if its namespace has the label {key}={value}"))
    }

    /// Why no node can run the pod: the field, the fault and the remedy. Admission warns of it, and the pod waits.
    pub fn obstacle(&self) -> Option<String> {
        let mut contexts = self
            .containers_with_ephemeral()
            .filter_map(|one| one.security_context.as_deref());
        if contexts.any(|context| context.proc_mount == Some(ProcMountType::Unmasked)) {
            return Some(
                "containers[*].securityContext.procMount: skep always masks /proc; remove the field"
                    .to_owned(),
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
