//! Checks a machine against the requirements of a node, and lists all that it lacks. Nothing here stops a daemon: its server works
//! nevertheless, and its agent retries.

use std::{io, os::unix::net::UnixStream, path::PathBuf, time::Duration};

use skep_agent::AgentConfig;
use skep_agent_docker::Docker;
use skep_agent_runtime::{Runtime, blocking::blocking};
use skep_api::node_limits::Limit;

const ENGINE_TIMEOUT: Duration = Duration::from_secs(10);
const KERNEL_MIN: [u32; 2] = [5, 9];

/// The flags that decide what a node requires.
pub(crate) struct Requirements {
    /// `None` for the usual socket.
    pub(crate) docker_host: Option<String>,
    /// False with `--pod-network engine`.
    pub(crate) connects_pods: bool,
    /// True with `--userns-remap`.
    pub(crate) userns_remap: bool,
    /// May not exist yet.
    pub(crate) data_dir: PathBuf,
}

/// Logs all that the machine lacks, without delaying the start.
pub(crate) fn warn_of_missing(config: &AgentConfig) {
    if !nix::unistd::geteuid().is_root() {
        tracing::warn!(
            "not running as root: secrets in memory and file owners of volumes may fail; `sudo skep up` has all rights"
        );
    }
    let requirements = Requirements {
        docker_host: config
            .docker_host
            .clone()
            .or_else(|| std::env::var("DOCKER_HOST").ok()),
        connects_pods: config.connects_pods(),
        userns_remap: config.isolation.userns_remap,
        data_dir: config.data_dir.clone(),
    };
    tokio::spawn(async move {
        for problem in requirements.missing().await {
            tracing::warn!("{problem}");
        }
    });
}

impl Requirements {
    /// One line for each requirement that the machine does not meet, with the remedy.
    pub(crate) async fn missing(&self) -> Vec<String> {
        let host = self.docker_host.as_deref().filter(|host| !host.is_empty());
        let mut missing = engine_problems(host.unwrap_or(Docker::DEFAULT_HOST), self.userns_remap).await;
        let release = std::fs::read_to_string("/proc/sys/kernel/osrelease").ok();
        missing.extend(release.and_then(|release| old_kernel(release.trim())));
        if self.connects_pods {
            for error in blocking(skep_net_kernel::missing_features).await {
                missing.push(format!(
                    "{error}; load its module, use another kernel, or pass --pod-network engine"
                ));
            }
        }
        let is_noexec = self
            .data_dir
            .ancestors()
            .find_map(|path| skep_sys::noexec::applies_to(path).ok());
        if is_noexec == Some(true) {
            missing.push(format!(
                "{} is mounted noexec, so `skep upgrade` cannot run a new program: mount it with exec, or choose another --data-dir",
                self.data_dir.display()
            ));
        }
        missing
    }
}

fn old_kernel(release: &str) -> Option<String> {
    let numbers = release
        .split(['.', '-'])
        .map_while(|number| number.parse::<u32>().ok());
    let [major, minor] = KERNEL_MIN;
    numbers
        .lt(KERNEL_MIN)
        .then(|| format!("Linux {release} is too old: install {major}.{minor} or newer"))
}

async fn engine_problems(host: &str, userns_remap: bool) -> Vec<String> {
    if let Some(warning) = engine_warning(host) {
        // Without an engine to ask, the list of cgroup v2 shows the controller that is most often missing.
        let controllers = std::fs::read_to_string("/sys/fs/cgroup/cgroup.controllers");
        let lacks_memory = controllers.is_ok_and(|names| !names.contains("memory"));
        return [warning]
            .into_iter()
            .chain(lacks_memory.then(|| Limit::Memory.message()))
            .collect();
    }
    let engine = Docker::new(host);
    match tokio::time::timeout(ENGINE_TIMEOUT, engine.info()).await {
        Ok(Ok(info)) => {
            let limits = info.unenforced.into_iter().map(Limit::message);
            let is_accepted = userns_remap && info.mapped_root.is_some();
            info.unsupported
                .filter(|_| !is_accepted)
                .into_iter()
                .chain(limits)
                .collect()
        }
        Ok(Err(error)) => vec![format!("cannot use the engine at {host}: {error}")],
        Err(_) => vec![format!(
            "the engine at {host} is slow to answer: see `journalctl -u docker`"
        )],
    }
}

/// Why the engine cannot be used, and the remedy; `None` if it answers, or is not on a local socket.
fn engine_warning(host: &str) -> Option<String> {
    let path = host.strip_prefix("unix://").unwrap_or(host);
    if path.contains("://") {
        return None;
    }
    let error = UnixStream::connect(path).err()?;
    let what_to_do = match error.kind() {
        io::ErrorKind::PermissionDenied => "run `sudo skep up`, or as a user in the group docker",
        io::ErrorKind::NotFound => &format!(
            "install Docker ({}), or name the engine with --docker-host",
            engine_package(&std::fs::read_to_string("/etc/os-release").unwrap_or_default())
        ),
        _ => "start it (`systemctl start docker`), or name another with --docker-host",
    };
    Some(format!(
        "no Docker engine answers on {path} ({error}): {what_to_do}; skep serves and keeps trying"
    ))
}

/// How the engine is installed on the distribution of this `os-release` file, or on the one that it derives from.
fn engine_package(os_release: &str) -> &'static str {
    let ids = |key| {
        let value = os_release.lines().find_map(|line| line.strip_prefix(key));
        value.unwrap_or_default().trim_matches(['"', '\'']).split(' ')
    };
    let known = ids("ID=").chain(ids("ID_LIKE=")).find_map(|id| match id {
        "debian" | "ubuntu" => Some("`apt install docker.io`"),
        "fedora" => Some("`dnf install moby-engine`"),
        "rhel" | "centos" => Some("`dnf install docker-ce`, from Docker's repository"),
        "suse" => Some("`zypper install docker`"),
        "alpine" => Some("`apk add docker`"),
        "arch" => Some("`pacman -S docker`"),
        _ => None,
    });
    known.unwrap_or("the package is called docker, docker.io or moby-engine")
}

#[cfg(test)]
mod tests {
    use std::os::unix::net::UnixListener;

    use super::*;

    #[test]
    fn kernels_are_compared_by_number() {
        assert!(old_kernel("4.9.337-tegra").is_some());
        for release in ["5.9-rc1", "5.10.0-28-arm64", "6.6.51+rpt-rpi-v8"] {
            assert_eq!(old_kernel(release), None);
        }
    }

    #[test]
    fn the_package_is_that_of_the_closest_known_distribution() {
        assert!(engine_package("ID=raspbian\nID_LIKE=debian\n").contains("apt install docker.io"));
        assert!(engine_package("ID=\"rocky\"\nID_LIKE=\"rhel centos fedora\"\n").contains("docker-ce"));
        assert!(engine_package("").contains("is called"));
    }

    #[test]
    fn a_missing_engine_gets_a_hint() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("docker.sock");
        let host = format!("unix://{}", path.display());
        assert!(engine_warning(&host).unwrap().contains("install Docker"));
        let listener = UnixListener::bind(&path).unwrap();
        assert_eq!(engine_warning(&host), None);
        drop(listener);
        assert!(engine_warning(&host).unwrap().contains("systemctl start docker"));
        assert_eq!(engine_warning("tcp://192.0.2.1:2375"), None);
    }
}
