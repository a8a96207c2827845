//! The settings of Compose that reach into the node: networks of the engine, and devices. They stand in annotations, which
//! admission does not read, so each depends on a `hostPath` volume, which it does.

use skep_agent_runtime::{BlockDevice, ContainerSpec, NetworkMode};
use skep_api::{
    Container, Pod,
    stack::{ContainerOptions, Device, ENGINE_SOCKET, NetworkOptions, SERVICE},
};

use super::SpecError;

/// Completes the container that owns the pod's network namespace.
pub(super) fn join_networks(spec: &mut ContainerSpec, pod: &Pod) -> Result<(), SpecError> {
    let mut networks = NetworkOptions::of(&pod.metadata)
        .map_err(SpecError::Annotation)?
        .engine_networks;
    if networks.is_empty() || spec.network == NetworkMode::Host {
        return Ok(());
    }
    require_volume(pod, ENGINE_SOCKET)?;
    // A pod of `stack run` has the networks of its service, but not its names and addresses.
    if !pod.metadata.labels.contains_key(SERVICE) {
        for network in &mut networks {
            network.aliases.clear();
            network.addresses.clear();
        }
    }
    spec.engine_networks = networks;
    let ports = pod.spec.containers.iter().flat_map(|container| &container.ports);
    spec.exposed_ports = ports
        .map(|port| {
            format!(
                "{}/{}",
                port.container_port,
                port.protocol.as_str().to_ascii_lowercase()
            )
        })
        .collect();
    // With this option, the engine's resolver forwards no name without a dot.
    spec.dns.2.retain(|option| !option.starts_with("ndots:"));
    Ok(())
}

pub(super) fn devices(pod: &Pod, container: &Container) -> Result<Vec<BlockDevice>, SpecError> {
    let options = ContainerOptions::of(&pod.metadata, &container.name).unwrap_or_default();
    let granted = |device: Device| {
        require_volume(pod, &device.source)?;
        Ok(BlockDevice {
            source: device.source.into(),
            target: device.target,
            read_only: device.read_only,
        })
    };
    // The agent's allocator grants those of HostDevices.
    let paths = options
        .devices
        .into_iter()
        .filter(|device| !device.source.starts_with(skep_api::HostDevice::RESOURCE_PREFIX));
    paths.map(granted).collect()
}

fn require_volume(pod: &Pod, path: &str) -> Result<(), SpecError> {
    if pod.spec.lists_host_path(path) {
        return Ok(());
    }
    Err(SpecError::UnlistedPath(path.chars().take(100).collect()))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};
    use skep_api::stack::{CONTAINER_OPTIONS, NETWORK_OPTIONS};

    use super::*;

    fn pod(paths: &[&str], labels: &Value) -> Pod {
        let networks =
            json!({"engineNetworks": [{"name": "edge", "aliases": ["web"], "addresses": ["172.30.0.9"]}]});
        let options = json!({"web": {"devices": [{"source": "/dev/sda", "target": "/dev/disk"}]}});
        let annotations =
            json!({NETWORK_OPTIONS: networks.to_string(), CONTAINER_OPTIONS: options.to_string()});
        let volumes: Value = paths
            .iter()
            .map(|path| json!({"name": "a", "hostPath": {"path": path}}))
            .collect();
        let spec = json!({"containers": [{"name": "web"}], "volumes": volumes});
        serde_json::from_value(
            json!({"metadata": {"annotations": annotations, "labels": labels}, "spec": spec}),
        )
        .unwrap()
    }

    #[test]
    fn annotations_alone_give_nothing_of_the_node() {
        for (paths, is_allowed) in [
            ([ENGINE_SOCKET, "/dev/sda"], true),
            (["/srv", "/dev/null"], false),
        ] {
            let pod = pod(paths.as_slice(), &json!({}));
            assert_eq!(
                join_networks(&mut ContainerSpec::default(), &pod).is_ok(),
                is_allowed
            );
            assert_eq!(devices(&pod, &pod.spec.containers[0]).is_ok(), is_allowed);
        }
    }

    #[test]
    fn a_one_off_pod_takes_neither_name_nor_address() {
        for (labels, count) in [(json!({SERVICE: "web"}), 1), (json!({}), 0)] {
            let mut spec = ContainerSpec::default();
            join_networks(&mut spec, &pod(&[ENGINE_SOCKET], &labels)).unwrap();
            assert_eq!(spec.engine_networks[0].aliases.len(), count);
            assert_eq!(spec.engine_networks[0].addresses.len(), count);
        }
    }
}
