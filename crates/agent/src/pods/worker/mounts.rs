//! Selects the mounts of a container by the pod's volumes behind them.

use skep_agent_node::spec::absolute;
use skep_agent_runtime::{ContainerSpec, Mount};
use skep_api::{Container, Pod, Volume};

/// The mounts of `spec` without those of the excluded volumes. Mounts that belong to no volume, such as `/etc/hosts`, stay.
pub(super) fn except<'a>(
    pod: &Pod,
    container: &Container,
    spec: &'a ContainerSpec,
    is_excluded: impl Fn(&Volume) -> bool,
) -> Vec<&'a Mount> {
    let excluded: Vec<String> = container
        .volume_mounts
        .iter()
        .filter(|mount| {
            pod.spec
                .volumes
                .iter()
                .any(|volume| volume.name == mount.name && is_excluded(volume))
        })
        .map(|mount| absolute(&mount.mount_path))
        .collect();
    Vec::from_iter(
        spec.mounts
            .iter()
            .filter(|mount| !excluded.contains(&mount.target)),
    )
}
