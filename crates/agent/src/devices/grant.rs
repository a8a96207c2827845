//! Converts a container's allocated devices to the engine's options.

use skep_agent_node::{config::GPU, spec::Grant};

use super::{
    ids::{Ids, PodDevices},
    pool::{CPU, cpu_list, whole},
};

/// Prefix of the environment variables with a container's devices.
const VARIABLE: &str = "SKEP_DEVICE_";

/// The engine's options for a container. `path` looks up a device's file; `shared_cpus` are the CPUs of containers without
/// exclusive ones, empty for any.
pub(super) fn grant(
    devices: Option<&PodDevices>,
    container: &str,
    path: impl Fn(&str, &str) -> Option<String>,
    shared_cpus: &str,
) -> Grant {
    let nothing = Ids::new();
    let ids = devices
        .and_then(|devices| devices.of(container))
        .unwrap_or(&nothing);
    let mut grant = Grant {
        cpus: shared_cpus.to_owned(),
        label: devices.map_or_default(PodDevices::to_label),
        ..Grant::default()
    };
    for (resource, ids) in ids {
        match resource.as_str() {
            CPU => {
                grant.cpus = cpu_list(ids);
                grant.own_cpus = true;
                continue;
            }
            GPU => grant.gpus = once(ids.iter().map(|id| whole(id).to_owned())),
            _ => grant
                .paths
                .extend(once(ids.iter().filter_map(|id| path(resource, id)))),
        }
        let visible = once(ids.iter().map(|id| whole(id).to_owned()));
        grant.env.push((variable(resource), visible.join(",")));
    }
    grant
}

/// Removes duplicates: a container with two shares of a device sees that device once.
fn once(ids: impl Iterator<Item = String>) -> Vec<String> {
    let mut all: Vec<String> = Vec::new();
    for id in ids {
        if !all.contains(&id) {
            all.push(id);
        }
    }
    all
}

/// `SKEP_DEVICE_EXAMPLE_COM_SERIAL` for `example.com/serial`, and `SKEP_DEVICE_SCALE` for the HostDevice `scale`.
pub(super) fn variable(resource: &str) -> String {
    let resource = resource.trim_start_matches(skep_api::HostDevice::RESOURCE_PREFIX);
    let name = resource.chars().map(|c| {
        if c.is_ascii_alphanumeric() {
            c.to_ascii_uppercase()
        } else {
            '_'
        }
    });
    format!("{VARIABLE}{}", name.collect::<String>())
}
