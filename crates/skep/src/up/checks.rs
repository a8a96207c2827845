//! Checks permissions and the engine before the daemon starts.

use std::{io, os::unix::net::UnixStream};

const USUAL_SOCKET: &str = "/var/run/docker.sock";

/// Warns if this process is not root, or no Docker engine answers. It continues nevertheless, as the agent retries.
pub(crate) fn warn_of_missing_rights(docker_host: &Option<String>) {
    if !nix::unistd::geteuid().is_root() {
        tracing::warn!(
            "not running as root: secrets in memory and file owners of volumes may fail; `sudo skep up` has all rights"
        );
    }
    let host = docker_host
        .clone()
        .or_else(|| std::env::var("DOCKER_HOST").ok().filter(|host| !host.is_empty()));
    if let Some(warning) = engine_warning(&host.unwrap_or_else(|| format!("unix://{USUAL_SOCKET}"))) {
        tracing::warn!("{warning}");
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
