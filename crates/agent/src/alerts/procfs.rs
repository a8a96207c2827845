//! Reads the processes and sockets of containers from `/proc`. All calls block; a process that ends meanwhile is left out.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{self, File},
    io::{BufRead, BufReader, Read},
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    time::Duration,
};

use skep_agent_node::clock;
use skep_api::Container;
use skep_observe_alerts::{Process, Socket, rules::volume_of};

/// Limits of one scan of one container.
const PROCESSES_MAX: usize = 2048;
const DESCRIPTORS_MAX: usize = 32 << 10;
const SOCKETS_PER_TABLE_MAX: usize = 16 << 10;

/// The length of a container's id.
const ID_DIGITS: usize = 64;

/// The unit of times in `/proc/PID/stat` (`USER_HZ`).
const TICK_MILLIS: u64 = 10;

/// How long the engine's runtime may take to enter a container.
const ENTER_TIMEOUT: Duration = Duration::from_secs(30);

/// The node's processes, without kernel threads.
pub(super) struct ProcessTable {
    entries: BTreeMap<i32, Entry>,
    /// Pids by the container ids in the paths of their cgroups.
    by_container: BTreeMap<String, BTreeSet<i32>>,
    /// Pids by mount namespace.
    by_mounts: BTreeMap<PathBuf, BTreeSet<i32>>,
    /// The mount namespaces of init and of the agent.
    node_mounts: Vec<PathBuf>,
    boot_millis: i64,
}

struct Entry {
    directory: PathBuf,
    cgroups: String,
    /// Identifies the mount namespace.
    mounts: PathBuf,
}

impl ProcessTable {
    pub(super) fn read(proc: &Path) -> Self {
        let uptime = head(&proc.join("uptime")).and_then(|text| text.split(' ').next()?.parse::<f64>().ok());
        // After the uptime: a delay must not make a fresh image look newer than its container.
        let now = clock::now();
        let directories = fs::read_dir(proc).into_iter().flatten().flatten();
        let entries = directories
            .filter_map(|one| Some((one.file_name().to_str()?.parse().ok()?, Entry::read(one.path())?)));
        let entries: BTreeMap<i32, Entry> = entries.collect();
        let mut by_container = BTreeMap::<String, BTreeSet<i32>>::new();
        let mut by_mounts = BTreeMap::<PathBuf, BTreeSet<i32>>::new();
        for (pid, entry) in &entries {
            let words = entry.cgroups.split(|letter: char| !letter.is_ascii_hexdigit());
            for id in words.filter(|word| word.len() == ID_DIGITS) {
                by_container.entry(id.to_owned()).or_default().insert(*pid);
            }
            by_mounts.entry(entry.mounts.clone()).or_default().insert(*pid);
        }
        Self {
            entries,
            by_container,
            by_mounts,
            node_mounts: ["1/ns/mnt", "self/ns/mnt"]
                .iter()
                .flat_map(|link| fs::read_link(proc.join(link)))
                .collect(),
            boot_millis: now.as_millis() - (uptime.unwrap_or(0.0) * 1000.0) as i64,
        }
    }

    /// The processes and sockets of the container with this id and first process.
    pub(super) fn observe(
        &self,
        id: &str,
        pid: i32,
        container: &Container,
    ) -> Option<(Vec<Process>, Vec<Socket>)> {
        let first = self.entries.get(&pid)?;
        // The engine names the source of /etc/hostname after the container, which distinguishes an escape from a reused pid.
        let has_mounts = || {
            fs::read_to_string(first.directory.join("mountinfo"))
                .is_ok_and(|text| text.contains(&format!("{id}/hostname ")))
        };
        if !first.cgroups.contains(id) && !has_mounts() {
            return None;
        }
        let started_millis = self.start_millis(first)?;
        let own_mounts = Some(&first.mounts).filter(|mounts| !self.node_mounts.contains(mounts));
        let mut pids = self.by_container.get(id).cloned().unwrap_or_default();
        pids.extend(
            own_mounts
                .and_then(|mounts| self.by_mounts.get(mounts))
                .into_iter()
                .flatten(),
        );
        let members = pids.iter().filter_map(|pid| self.entries.get(pid));
        let mut descriptors_left = DESCRIPTORS_MAX;
        let processes = members
            .take(PROCESSES_MAX)
            .filter(|one| !self.is_entering(one))
            .filter_map(|one| {
                // Read again: the runtime may have been on its way in when the table was read.
                let one = Entry::read(one.directory.clone())?;
                let process = one.process(&mut descriptors_left)?;
                Some(Process {
                    // A volume may hang, and its programs are reported anyway.
                    is_written: volume_of(container, &process.program).is_none()
                        && one.change_millis()? > started_millis,
                    outside_cgroup: !one.cgroups.contains(id),
                    in_node_mounts: self.node_mounts.contains(&one.mounts),
                    ..process
                })
            });
        Some((processes.collect(), first.sockets()))
    }

    /// True for `runc init`, which joins the cgroup before the namespaces, and runs from a copy of itself in memory.
    fn is_entering(&self, entry: &Entry) -> bool {
        let line = head(&entry.directory.join("cmdline")).unwrap_or_default();
        let program = line.split('\0').next().unwrap_or_default();
        let is_runtime = program.is_empty() || program.ends_with("runc") || program.ends_with("crun");
        let threshold = clock::now().as_millis() - ENTER_TIMEOUT.as_millis() as i64;
        is_runtime && self.start_millis(entry).is_none_or(|start| start > threshold)
    }

    fn start_millis(&self, entry: &Entry) -> Option<i64> {
        let stat = head(&entry.directory.join("stat"))?;
        let ticks: u64 = stat
            .rsplit_once(')')?
            .1
            .split_whitespace()
            .nth(19)?
            .parse()
            .ok()?;
        Some(self.boot_millis + (ticks * TICK_MILLIS) as i64)
    }
}

impl Entry {
    fn read(directory: PathBuf) -> Option<Self> {
        let cgroups = head(&directory.join("cgroup"))?;
        let mounts = fs::read_link(directory.join("ns/mnt")).ok()?;
        // Last: an exiting process shows the root cgroup, and loses its executable.
        fs::read_link(directory.join("exe")).ok()?;
        Some(Self {
            directory,
            cgroups,
            mounts,
        })
    }

    fn process(&self, descriptors_left: &mut usize) -> Option<Process> {
        let program = fs::read_link(self.directory.join("exe")).ok()?;
        let descriptors = fs::read_dir(self.directory.join("fd"))
            .ok()?
            .flatten()
            .take(*descriptors_left);
        Some(Process {
            program: program
                .to_string_lossy()
                .trim_end_matches(" (deleted)")
                .to_owned(),
            name: head(&self.directory.join("comm"))?.trim_end().to_owned(),
            sockets: descriptors
                .inspect(|_| *descriptors_left -= 1)
                .filter_map(|one| socket_inode(&one.path()))
                .collect(),
            input: socket_inode(&self.directory.join("fd/0")),
            ..Process::default()
        })
    }

    /// The executable's ctime, which a process cannot set back.
    fn change_millis(&self) -> Option<i64> {
        let file = fs::metadata(self.directory.join("exe")).ok()?;
        Some(
            file.ctime()
                .saturating_mul(1000)
                .saturating_add(file.ctime_nsec() / 1_000_000),
        )
    }

    fn sockets(&self) -> Vec<Socket> {
        ["net/tcp", "net/tcp6", "net/udp", "net/udp6"]
            .iter()
            .flat_map(|table| File::open(self.directory.join(table)))
            .flat_map(|file| {
                BufReader::new(file)
                    .lines()
                    .map_while(Result::ok)
                    .take(SOCKETS_PER_TABLE_MAX)
            })
            .filter_map(|line| Socket::parse(&line))
            .collect()
    }
}

fn socket_inode(descriptor: &Path) -> Option<u64> {
    let target = fs::read_link(descriptor).ok()?;
    target
        .to_str()?
        .strip_prefix("socket:[")?
        .strip_suffix(']')?
        .parse()
        .ok()
}

/// The first page of a file. Lossy, so that no process hides behind a name that is not UTF-8.
fn head(path: &Path) -> Option<String> {
    let mut page = [0; 4096];
    let length = File::open(path).ok()?.read(&mut page).ok()?;
    Some(String::from_utf8_lossy(&page[..length]).into_owned())
}
