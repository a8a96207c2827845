//! Writes a pod's `/etc/hosts`, and its `/etc/hostname` and `/etc/resolv.conf` where the engine can then skip its network set-up:
//! docs/decisions/0019-pods-are-connected-by-the-agent.md

use std::{
    fs,
    io::{self, Write},
    path::Path,
};

use skep_agent_runtime::{ContainerSpec, Mount};
use skep_net_plan::names::ResolvConf;
use skep_sys::file::{Draft, Durability, Mode};

const HOSTS: &str = "hosts";
const HOSTNAME: &str = "hostname";
const RESOLV_CONF: &str = "resolv.conf";

/// Writes the files that all containers of the pod mount; with `dns`, the engine has nothing left to write. After an error, the
/// spec is unchanged and the engine writes the files.
pub(super) fn provide(
    spec: &mut ContainerSpec,
    directory: &Path,
    hosts: &str,
    dns: Option<&ResolvConf>,
) -> io::Result<()> {
    fs::create_dir_all(directory)?;
    write(&directory.join(HOSTS), hosts)?;
    if let Some(dns) = dns {
        write(&directory.join(HOSTNAME), &format!("{}\n", spec.hostname))?;
        if !is_mounted(spec, RESOLV_CONF) {
            write(&directory.join(RESOLV_CONF), &dns.to_string())?;
        }
        spec.network_disabled = true;
    }
    Ok(())
}

/// Mounts the files that the directory has, except where the container has a mount of its own.
pub(super) fn mount(spec: &mut ContainerSpec, directory: &Path) {
    for name in [HOSTS, HOSTNAME, RESOLV_CONF] {
        let source = directory.join(name);
        if !is_mounted(spec, name) && source.exists() {
            spec.mounts.push(Mount {
                source,
                target: format!("/etc/{name}"),
                read_only: spec.read_only_root,
                propagation: "rprivate",
            });
        }
    }
}

/// True if the machine has `::1`, as a new network namespace then does.
pub(super) fn has_ipv6_loopback() -> bool {
    fs::read_to_string("/proc/sys/net/ipv6/conf/lo/disable_ipv6").is_ok_and(|disabled| disabled.trim() == "0")
}

fn is_mounted(spec: &ContainerSpec, name: &str) -> bool {
    let volumes = spec.volumes.iter().map(|volume| &volume.target);
    let mut targets = spec.mounts.iter().map(|mount| &mount.target).chain(volumes);
    targets.any(|target| Path::new(target) == Path::new("/etc").join(name))
}

/// A new inode, because the previous run may have changed the old one's owner and mode. Synced, because a container that
/// was created before a power cut is started after it.
fn write(path: &Path, text: &str) -> io::Result<()> {
    let mut draft = Draft::beside(path, Mode::Exact(0o644))?;
    draft.write_all(text.as_bytes())?;
    // The content only: syncing the directory as well would slow down every start.
    draft.file().sync_all()?;
    draft.commit(path, Durability::Cached)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn targets(spec: &ContainerSpec) -> Vec<&str> {
        spec.mounts.iter().map(|mount| &*mount.target).collect()
    }

    #[test]
    fn each_run_gets_fresh_files() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path();
        let dns = ResolvConf::parse("nameserver 10.96.0.10");
        fs::write(path.join(HOSTS), "changed by the previous run").unwrap();
        let mut spec = ContainerSpec {
            read_only_root: true,
            hostname: "web-0".to_owned(),
            ..ContainerSpec::default()
        };
        provide(&mut spec, path, "new", Some(&dns)).unwrap();
        mount(&mut spec, path);
        assert!(spec.network_disabled && spec.mounts.iter().all(|mount| mount.read_only));
        assert_eq!(
            targets(&spec),
            ["/etc/hosts", "/etc/hostname", "/etc/resolv.conf"]
        );
        let text = |index: usize| fs::read_to_string(&spec.mounts[index].source).unwrap();
        assert_eq!(text(0), "new");
        assert_eq!(text(1), "web-0\n");
        assert_eq!(text(2), "nameserver 10.96.0.10\n");
    }

    #[test]
    fn a_containers_own_mount_wins_in_that_container() {
        let directory = tempfile::tempdir().unwrap();
        let mut spec = ContainerSpec::default();
        let mut joining = ContainerSpec::default();
        spec.mounts.push(Mount {
            source: "/own".into(),
            target: "/etc//hosts".to_owned(),
            read_only: true,
            propagation: "rprivate",
        });
        provide(&mut spec, directory.path(), "", Some(&ResolvConf::default())).unwrap();
        mount(&mut spec, directory.path());
        assert_eq!(
            targets(&spec),
            ["/etc//hosts", "/etc/hostname", "/etc/resolv.conf"]
        );
        mount(&mut joining, directory.path());
        assert_eq!(
            targets(&joining),
            ["/etc/hosts", "/etc/hostname", "/etc/resolv.conf"]
        );
    }

    #[test]
    fn a_failed_write_leaves_the_network_to_the_engine() {
        let directory = tempfile::tempdir().unwrap();
        fs::create_dir(directory.path().join("resolv.conf.new")).unwrap();
        let mut spec = ContainerSpec::default();
        provide(&mut spec, directory.path(), "", Some(&ResolvConf::default())).unwrap_err();
        assert_eq!(spec, ContainerSpec::default());
    }
}
