//! The additions to a container that plug-ins, CDI and HostDevices ask for.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
};

use skep_agent_runtime::{BlockDevice, ContainerSpec, Mount};

/// NVIDIA's runtime gives a container the GPUs in this variable.
pub(crate) const VISIBLE_GPUS: &str = "NVIDIA_VISIBLE_DEVICES";

/// The additions to a container for its devices.
#[derive(Debug, Default)]
pub(crate) struct Edits {
    /// The caller merges these with the container's own variables.
    pub(crate) env: BTreeMap<String, String>,
    pub(crate) labels: BTreeMap<String, String>,
    pub(super) annotations: BTreeMap<String, String>,
    /// Qualified names, such as `vendor.example/gpu=0`.
    pub(crate) cdi_devices: BTreeSet<String>,
    pub(super) groups: Vec<String>,
    mounts: Vec<Mount>,
    files: Vec<BlockDevice>,
}

impl Edits {
    pub(super) fn add_mount(&mut self, source: impl Into<PathBuf>, target: String, read_only: bool) {
        self.mounts.push(Mount {
            source: source.into(),
            target,
            read_only,
            propagation: "rprivate",
        });
    }

    /// `permissions` has letters of `rwm`; none stands for all.
    pub(super) fn add_file(&mut self, source: impl Into<PathBuf>, target: String, permissions: &str) {
        let read_only = !permissions.is_empty() && !permissions.contains('w');
        self.files.push(BlockDevice {
            source: source.into(),
            target,
            read_only,
        });
    }

    /// The GPUs that NVIDIA's plug-in names by its variable alone. The engine has to be asked for them: under runc, the container
    /// would run without any. A path in the variable refers to mounts.
    pub(crate) fn gpus(&self) -> Vec<String> {
        let list = self.env.get(VISIBLE_GPUS).filter(|_| self.cdi_devices.is_empty());
        let ids = list.into_iter().flat_map(|list| list.split(','));
        ids.filter(|id| !matches!(*id, "" | "void" | "none") && !id.starts_with('/'))
            .map(str::to_owned)
            .collect()
    }

    /// The engine refuses two mounts at one path, so the first wins, and the pod's own before that.
    pub(crate) fn apply(self, spec: &mut ContainerSpec) {
        for mount in self.mounts {
            if spec
                .mounts
                .iter()
                .all(|known| Path::new(&known.target) != Path::new(&mount.target))
            {
                spec.mounts.push(mount);
            }
        }
        for file in self.files {
            if spec.block_devices.iter().all(|known| known.target != file.target) {
                spec.block_devices.push(file);
            }
        }
        spec.labels.extend(self.labels);
        spec.annotations.extend(self.annotations);
        spec.cdi_devices.extend(self.cdi_devices);
        spec.groups.extend(self.groups);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_ids_in_the_variable_become_requests_for_gpus() {
        for (value, expected) in [
            ("GPU-a,MIG-b", "GPU-a MIG-b"),
            ("void", ""),
            ("/var/run/nvidia-container-devices", ""),
        ] {
            let mut edits = Edits::default();
            edits.env.insert(VISIBLE_GPUS.to_owned(), value.to_owned());
            assert_eq!(edits.gpus().join(" "), expected);
        }
    }
}
