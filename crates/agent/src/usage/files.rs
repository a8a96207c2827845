//! Reads the accounting files of a container or the machine. All calls block.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
};

use skep_net_plan::links::interface_of;
use skep_observe_metrics::kernel::{self, CgroupFile};
use skep_proto::{NetworkUsage, Usage};

/// Holds any file of a container, so that one system call reads it.
pub(super) type Buffer = [u8; 16 << 10];

/// The node's interfaces by name.
pub(super) type Interfaces<'a> = BTreeMap<&'a str, NetworkUsage>;

/// A container's cgroup files. They stay open, as opening one costs more than reading it.
#[derive(Debug)]
pub(super) struct Cgroup(Vec<(File, &'static CgroupFile)>);

/// The directory in `/proc` of a container's first process.
#[derive(Debug)]
pub(super) struct Process {
    directory: PathBuf,
    /// `None` if the cgroup file system is not mounted where the agent runs.
    pub(super) cgroup: Option<Cgroup>,
}

impl Process {
    /// `None` unless the process is visible, and belongs to the container.
    pub(super) fn find(root: &Path, pid: i32, container_id: &str) -> Option<Self> {
        let directory = root.join(format!("proc/{pid}"));
        let files = kernel::cgroup_files(&fs::read_to_string(directory.join("cgroup")).ok()?, container_id)?;
        let opened = files.into_iter().filter_map(|(path, kind)| {
            match File::open(root.join("sys/fs/cgroup").join(path)) {
                Ok(file) => Some(Some((file, kind))),
                Err(_) => kind.required.then_some(None),
            }
        });
        Some(Self {
            directory,
            cgroup: opened.collect::<Option<_>>().map(Cgroup),
        })
    }

    /// Opened each time: an open file would keep the pod's network namespace alive.
    pub(super) fn network(&self, buffer: &mut Buffer) -> Option<NetworkUsage> {
        let file = File::open(self.directory.join("net/dev")).ok()?;
        kernel::interfaces(text(&file, buffer)?).remove("eth0")
    }
}

impl Cgroup {
    /// `None` once the cgroup is removed.
    pub(super) fn read(&self, buffer: &mut Buffer) -> Option<Usage> {
        let mut usage = Usage::default();
        for (file, kind) in &self.0 {
            match text(file, buffer) {
                Some(text) => (kind.parse)(text, &mut usage),
                None if kind.required => return None,
                None => {}
            }
        }
        Some(usage)
    }
}

/// A file of the machine in `/proc`; empty if it cannot be read.
pub(super) fn proc(root: &Path, name: &str) -> String {
    fs::read_to_string(root.join("proc").join(name)).unwrap_or_default()
}

/// A pod's traffic, mirrored from the node's end of its veth pair: far cheaper than [`Process::network`].
pub(super) fn pod_network(interfaces: &Interfaces<'_>, pod_uid: &str) -> Option<NetworkUsage> {
    let peer = interfaces.get(&*interface_of(pod_uid))?;
    Some(NetworkUsage {
        received: peer.transmitted,
        transmitted: peer.received,
    })
}

fn text<'a>(file: &File, buffer: &'a mut Buffer) -> Option<&'a str> {
    let length = file.read_at(buffer, 0).ok()?;
    std::str::from_utf8(&buffer[..length]).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    const SCOPE: &str = "sys/fs/cgroup/system.slice/docker-c0ffee.scope";

    fn write(root: &Path, directory: &str, name: &str, text: &str) {
        fs::create_dir_all(root.join(directory)).unwrap();
        fs::write(root.join(directory).join(name), text).unwrap();
    }

    #[test]
    fn a_pod_transmits_what_the_node_receives_from_it() {
        let devices = format!("{}: 100 1 0 0 0 0 0 0 7 1 0 0", interface_of("uid"));
        let usage = pod_network(&kernel::interfaces(&devices), "uid").unwrap();
        assert_eq!(usage.transmitted.unwrap().bytes_total, 100);
    }

    #[test]
    fn the_files_of_cgroup_v2_are_found_and_read_again() {
        let dir = tempfile::tempdir().unwrap();
        let buffer = &mut [0; _];
        let root = dir.path();
        write(root, "proc/7", "cgroup", "0::/system.slice/docker-c0ffee.scope\n");
        write(root, SCOPE, "cpu.stat", "usage_usec 5\n");
        assert!(Process::find(root, 7, "decade").is_none(), "another container");
        assert!(
            Process::find(root, 7, "c0ffee").unwrap().cgroup.is_none(),
            "no memory controller"
        );

        write(root, SCOPE, "memory.current", "1000\n");
        write(root, SCOPE, "memory.stat", "inactive_file 300\n");
        let cgroup = Process::find(root, 7, "c0ffee").unwrap().cgroup.unwrap();
        assert_eq!(cgroup.read(buffer).unwrap().working_set_bytes, 700);
        write(root, SCOPE, "cpu.stat", "usage_usec 9\n");
        assert_eq!(cgroup.read(buffer).unwrap().cpu_nanos_total, 9000);
    }
}
