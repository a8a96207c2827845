//! Writes a pod's `/etc/hosts` and `/etc/resolv.conf`, so that the engine can skip its network set-up:
//! docs/decisions/0019-pods-are-connected-by-the-agent.md

use std::{
    fs,
    io::{self, Write},
    path::Path,
};

use skep_network::names::ResolvConf;
use skep_sys::file::{Draft, Durability, Mode};

use crate::runtime::{ContainerSpec, Mount};

const HOSTS: &str = "hosts";
const RESOLV_CONF: &str = "resolv.conf";

/// `localhost` is IPv4 only: pods have no other address, and some clients would try `::1` alone.
const LOOPBACK_HOSTS: &str = "127.0.0.1\tlocalhost\n::1\tip6-localhost ip6-loopback\n";

/// For a container that owns its network namespace. After an error, the spec is unchanged and the engine writes the files.
pub(super) fn provide(spec: &mut ContainerSpec, folder: &Path, dns: &ResolvConf) -> io::Result<()> {
    fs::create_dir_all(folder)?;
    for (name, text) in [(HOSTS, hosts(&spec.extra_hosts)), (RESOLV_CONF, dns.to_string())] {
        if !is_mounted(spec, name) {
            write(&folder.join(name), &text)?;
        }
    }
    mount(spec, folder);
    spec.network_disabled = true;
    Ok(())
}

/// Mounts the files that the folder has, except where the container has a mount of its own.
pub(super) fn mount(spec: &mut ContainerSpec, folder: &Path) {
    for name in [HOSTS, RESOLV_CONF] {
        let source = folder.join(name);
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

fn is_mounted(spec: &ContainerSpec, name: &str) -> bool {
    let volumes = spec.volumes.iter().map(|volume| &volume.target);
    let mut targets = spec.mounts.iter().map(|mount| &mount.target).chain(volumes);
    targets.any(|target| Path::new(target) == Path::new("/etc").join(name))
}

fn hosts(extra_hosts: &[String]) -> String {
    let entries = extra_hosts.iter().filter_map(|entry| entry.split_once(':'));
    let lines = entries.map(|(names, address)| [address, "\t", names, "\n"].concat());
    LOOPBACK_HOSTS.to_owned() + &lines.collect::<String>()
}

/// A new inode, because the previous run may have changed the old one's owner and mode. Synced, because a container that
/// was created before a power cut is started after it.
fn write(path: &Path, text: &str) -> io::Result<()> {
    let mut draft = Draft::beside(path, Mode::Exact(0o644))?;
    draft.write_all(text.as_bytes())?;
    // The content only: syncing the folder as well would slow down every start.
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
        let folder = tempfile::tempdir().unwrap();
        let (path, dns) = (folder.path(), ResolvConf::parse("nameserver 10.96.0.10"));
        fs::write(path.join(HOSTS), "changed by the previous run").unwrap();
        let mut spec = ContainerSpec {
            extra_hosts: vec!["web.front web:10.1.2.3".to_owned(), "db:2001:db8::7".to_owned()],
            read_only_root: true,
            ..ContainerSpec::default()
        };
        provide(&mut spec, path, &dns).unwrap();
        assert!(spec.network_disabled && spec.mounts.iter().all(|mount| mount.read_only));
        assert_eq!(targets(&spec), ["/etc/hosts", "/etc/resolv.conf"]);
        let text = |index: usize| fs::read_to_string(&spec.mounts[index].source).unwrap();
        let own = "10.1.2.3\tweb.front web\n2001:db8::7\tdb\n";
        assert_eq!(text(0), [LOOPBACK_HOSTS, own].concat());
        assert_eq!(text(1), "nameserver 10.96.0.10\n");
    }

    #[test]
    fn a_pods_own_mount_wins_also_in_a_container_that_joins_it() {
        let folder = tempfile::tempdir().unwrap();
        let (mut spec, mut joining) = (ContainerSpec::default(), ContainerSpec::default());
        spec.mounts.push(Mount {
            source: "/own".into(),
            target: "/etc//hosts".to_owned(),
            read_only: true,
            propagation: "rprivate",
        });
        provide(&mut spec, folder.path(), &ResolvConf::default()).unwrap();
        assert_eq!(targets(&spec), ["/etc//hosts", "/etc/resolv.conf"]);
        mount(&mut joining, folder.path());
        assert_eq!(targets(&joining), ["/etc/resolv.conf"]);
    }

    #[test]
    fn a_failed_write_leaves_both_files_to_the_engine() {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir(folder.path().join("resolv.conf.new")).unwrap();
        let mut spec = ContainerSpec::default();
        provide(&mut spec, folder.path(), &ResolvConf::default()).unwrap_err();
        assert_eq!(spec, ContainerSpec::default());
    }
}
