//! Differences between the engines that answer at a Docker socket.

use std::path::PathBuf;

use bollard::models::{SystemInfo, SystemVersion};
use serde_json::Value;
use skep_agent_runtime::RuntimeError;
use skep_api::node_limits::Limit;

use super::confinement;

pub(super) const CONTAINERD_CONFIG: &str = "/etc/containerd/config.toml";

/// The socket of the machine's own containerd. One that the engine starts keeps its data in the engine's directory.
const CONTAINERD_SOCKET: &str = "/run/containerd/containerd.sock";
const CONTAINERD_ROOT: &str = "/var/lib/containerd";

/// Refuses an engine on which pods would fail without a word.
pub(super) fn check(version: &SystemVersion) -> Result<(), RuntimeError> {
    let mut components = version.components.iter().flatten();
    match components.find(|one| one.name.starts_with("Podman")) {
        Some(podman) => Err(RuntimeError::Engine(format!(
            "it is Podman {}, whose Docker socket lacks Docker's events of ended containers, its names of imported images and a \
             lasting id: install Docker, or name its socket with --docker-host",
            podman.version
        ))),
        None => Ok(()),
    }
}

/// The version of a part of the engine, such as `containerd` or its default runtime.
pub(super) fn component_version(version: &SystemVersion, name: &str) -> Option<String> {
    let mut components = version.components.iter().flatten();
    Some(components.find(|one| one.name == name)?.version.clone())
}

/// The version of the runtime with this name, if that is crun. Engines before Docker 25 do not report it.
pub(super) fn crun_version(info: &SystemInfo, runtime: &str) -> Option<String> {
    let status = info.runtimes.as_ref()?.get(runtime)?.status.as_ref()?;
    let features: Value =
        serde_json::from_str(status.get("org.opencontainers.runtime-spec.features")?).ok()?;
    Some(
        features["annotations"]["run.oci.crun.version"]
            .as_str()?
            .to_owned(),
    )
}

/// Why pods cannot run on a Docker engine that is installed in this way, with the remedy.
pub(super) fn unsupported(info: &SystemInfo) -> Option<&'static str> {
    let root = info.docker_root_dir.as_deref().unwrap_or_default();
    // A snap reports the system that it is built on, also if its data has been moved.
    let system = info.operating_system.as_deref().unwrap_or_default();
    if root.starts_with("/var/snap/") || system.starts_with("Ubuntu Core") {
        Some(
            "Docker's snap is not supported, as it cannot see the files of pods: replace it with the package docker.io or docker-ce",
        )
    } else if confinement::has(info, "rootless") {
        Some(
            "rootless Docker is not supported, as it cannot reach the files and the network of pods: \
             start the machine's own engine, and name its socket with --docker-host",
        )
    } else if confinement::has(info, "userns") {
        Some(
            "Docker's userns-remap runs no pods with claims or privileges: \
             remove it from /etc/docker/daemon.json and restart the engine, or accept that with --userns-remap",
        )
    } else {
        None
    }
}

/// With `userns-remap`, the engine names its data directory after the ids of a container's root.
pub(super) fn mapped_root(info: &SystemInfo) -> Option<(u32, u32)> {
    let root = info
        .docker_root_dir
        .as_deref()
        .filter(|_| confinement::has(info, "userns"))?;
    let (user, group) = root.rsplit('/').next()?.split_once('.')?;
    user.parse().ok().zip(group.parse().ok())
}

/// The limits for which the engine has found no cgroup controller.
pub(super) fn unenforced(info: &SystemInfo) -> Vec<Limit> {
    let all = [
        (Limit::Memory, info.memory_limit),
        (Limit::CpuQuota, info.cpu_cfs_quota),
        (Limit::CpuWeight, info.cpu_shares),
        (Limit::Cpuset, info.cpu_set),
        (Limit::Pids, info.pids_limit),
    ];
    let lacking = all
        .into_iter()
        .filter(|(_, is_enforced)| *is_enforced == Some(false));
    lacking.map(|(limit, _)| limit).collect()
}

/// The directory of images and writable layers, if the engine leaves them to the machine's containerd, as new installations of
/// Docker 29 do. `config` reads [`CONTAINERD_CONFIG`].
pub(super) fn image_root(info: &SystemInfo, config: impl FnOnce() -> Option<String>) -> Option<PathBuf> {
    let mut status = info.driver_status.iter().flatten().flatten();
    let socket = info.containerd.as_ref()?.address.as_deref()?;
    if !status.any(|word| word.starts_with("io.containerd.snapshotter"))
        || !socket.ends_with(CONTAINERD_SOCKET)
    {
        return None;
    }
    let config = config().unwrap_or_default();
    let mut top_level = config
        .lines()
        .map(str::trim)
        .take_while(|line| !line.starts_with('['));
    let stated = top_level.find_map(|line| {
        let value = line.strip_prefix("root")?.trim_start().strip_prefix('=')?;
        value.split(['"', '\'']).nth(1)
    });
    Some(stated.unwrap_or(CONTAINERD_ROOT).into())
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    #[test]
    fn the_snap_rootless_and_remapped_engines_are_refused_by_name() {
        let why = |root: &str, option: &str| {
            let info = json!({ "DockerRootDir": root, "SecurityOptions": [option] });
            unsupported(&from_value(info).unwrap()).unwrap_or_default()
        };
        assert_eq!(why("/var/lib/docker", "name=cgroupns"), "");
        assert!(why("/var/snap/docker/common/var-lib-docker", "name=apparmor").contains("snap"));
        assert!(why("/home/a/.local/share/docker", "name=rootless").contains("rootless"));
        assert!(why("/var/lib/docker/100000.100000", "name=userns").contains("userns-remap"));
    }

    #[test]
    fn podman_is_refused_by_name() {
        let version =
            |name| from_value(json!({ "Components": [{ "Name": name, "Version": "4.3.1" }] })).unwrap();
        assert!(check(&version("Engine")).is_ok());
        let error = check(&version("Podman Engine")).unwrap_err().to_string();
        assert!(error.contains("Podman 4.3.1"), "{error}");
    }

    #[test]
    fn images_are_measured_where_the_machines_containerd_keeps_them() {
        let root = |driver: &str, socket: &str, config: &str| {
            let info =
                json!({ "DriverStatus": [["driver-type", driver]], "Containerd": { "Address": socket } });
            image_root(&from_value(info).unwrap(), || Some(config.to_owned()))
        };
        let snapshotter = "io.containerd.snapshotter.v1";
        let commented = "#root = \"/no\"\n[plugins]\nroot = \"/no\"";
        assert_eq!(
            root(snapshotter, CONTAINERD_SOCKET, commented),
            Some(CONTAINERD_ROOT.into())
        );
        assert_eq!(
            root(snapshotter, CONTAINERD_SOCKET, "root = '/data' # big"),
            Some("/data".into())
        );
        assert_eq!(
            root(snapshotter, "/run/docker/containerd/containerd.sock", ""),
            None
        );
        assert_eq!(root("extfs", CONTAINERD_SOCKET, ""), None);
    }
}
