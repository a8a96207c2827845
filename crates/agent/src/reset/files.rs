//! Finds and removes skep's files and mounts in a data directory. Files that are not known to be skep's are kept.

use std::{
    fs, io,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

use skep_agent_node::volumes::Volumes;
use skep_agent_storage as storage;
use skep_net_kernel::gate;

use super::{Footprint, ResetError};

/// Files in an agent's directory, in the order of removal.
const AGENT: &[&str] = &[
    "pods",
    skep_observe_evidence::place::DIRECTORY,
    "seccomp",
    "images",
    "pinned-images",
    "pulled-images.",
    "shipped-logs.",
    "programs",
    "gate",
    "drbd-helper",
    "device-plugins.",
    "ingress.",
    "netd.",
    "agent.sock",
    "agent.new",
    "wireguard.",
    "identity",
    "checkpoint",
    "node.",
    "agent.lock",
];

/// Files in the directory of a server's store, in the order of removal.
const SERVER: &[&str] = &[
    "log",
    "snapshots",
    "backups",
    "history",
    "telemetry",
    "clock",
    "notified",
    "reconciling",
    "space",
    "seal.key",
    "identity.",
    "LOCK",
];

/// Files beside these directories, in the order of removal.
const HOME: &[&str] = &[
    "server.left",
    "programs",
    "skep.sock",
    "token",
    "tls",
    "new-ca.",
    "member.",
    "cluster.",
    "joining",
    "machine.",
];

/// Files that identify a data directory.
const MARKS: [&str; 3] = ["agent.lock", "LOCK", "member.json"];

/// Files or directories of one purpose.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Files {
    /// A description of the files' contents.
    pub what: String,
    /// Path of the file or directory.
    pub path: PathBuf,
    /// Their size on disk.
    pub bytes: u64,
}

/// A directory with files of skep.
pub(super) struct Location {
    dir: PathBuf,
    names: &'static [&'static str],
}

/// Resolves symlinks, also for a directory that was deleted.
pub(super) fn real(path: &Path) -> PathBuf {
    let absolute = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    let above = || {
        Some(
            absolute
                .parent()?
                .canonicalize()
                .ok()?
                .join(absolute.file_name()?),
        )
    };
    absolute.canonicalize().ok().or_else(above).unwrap_or(absolute)
}

/// Finds mounts and files.
pub(super) fn scan(data_dir: &Path) -> Result<Footprint, ResetError> {
    let (mounts, foreign) = mounts(data_dir)?;
    let mut found = Footprint {
        foreign_files: foreign.clone(),
        mounts,
        ..Footprint::default()
    };
    let all: Vec<PathBuf> = found.mounts.iter().chain(&foreign).cloned().collect();
    let locations = locations(data_dir);
    let below: Vec<&Path> = locations.iter().map(|location| location.dir.as_path()).collect();
    for location in &locations {
        let mut bytes = 0;
        let mut count = 0;
        for path in entries(&location.dir)? {
            let size = || size(&path, &all);
            match path
                .file_name()
                .and_then(|name| name.to_str())
                .unwrap_or_default()
            {
                _ if below.contains(&path.as_path()) || foreign.contains(&path) => {}
                storage::DIRECTORY if location.names == AGENT => {
                    found.persistent = (!entries(&path)?.is_empty()).then_some(path);
                }
                "mounts" if location.names == AGENT => {}
                name if !location.has(name) => found.foreign_files.push(path),
                "pods" => found.files.push(Files {
                    what: format!("volumes of {} pods", entries(&path)?.len()),
                    bytes: size(),
                    path,
                }),
                "backups" => found.files.push(Files {
                    what: format!("{} backups of the cluster's state", entries(&path)?.len()),
                    bytes: size(),
                    path,
                }),
                _ => {
                    count += 1;
                    bytes += size();
                }
            }
        }
        if count > 0 {
            found.files.push(Files {
                what: location.what().to_owned(),
                path: location.dir.clone(),
                bytes,
            });
        }
    }
    Ok(found)
}

/// Removes the pods' volumes after unmounting what skep has mounted; foreign mounts are kept.
pub(super) fn unmount(locations: &[Location]) -> Result<(), ResetError> {
    let mut left = Vec::new();
    for location in locations.iter().filter(|location| location.names == AGENT) {
        storage::clear_mounts(&location.dir);
        storage::csi::unmount_all(&location.dir);
        // Only if it is empty.
        drop(fs::remove_dir(location.dir.join(storage::DIRECTORY)));
        let volumes = Volumes::new(&location.dir);
        match volumes.known() {
            Ok(pods) => {
                let failed = pods.iter().filter_map(|pod| volumes.tear_down(pod).err());
                left.extend(failed.map(|error| error.to_string()));
            }
            Err(error) => left.push(error.to_string()),
        }
        left.extend(storage::replication::take_down(&location.dir));
        if let Err(error) = gate::remove(&location.dir) {
            left.push(format!(
                "cannot remove the gate from {}: {error}",
                location.dir.display()
            ));
        }
    }
    if left.is_empty() {
        Ok(())
    } else {
        Err(ResetError::Left(left))
    }
}

/// Removes skep's files, and the directories if nothing else is in them, except for `kept`.
pub(super) fn remove(data_dir: &Path, locations: &[Location], kept: Option<&Path>) -> Result<(), ResetError> {
    let (_, foreign) = mounts(data_dir)?;
    let mut left = Vec::new();
    let mut paths = Vec::new();
    for location in locations {
        for path in entries(&location.dir)? {
            let name = path
                .file_name()
                .and_then(|name| name.to_str())
                .unwrap_or_default();
            if let Some(rank) = location.rank(name) {
                paths.push((rank, path));
            }
        }
    }
    paths.sort();
    for (_, path) in paths {
        // The files that identify the directory are removed last.
        let is_mark = MARKS.iter().any(|mark| path.ends_with(mark));
        if !locations.iter().any(|location| location.dir == path) && (left.is_empty() || !is_mark) {
            remove_tree(&path, &foreign, &mut left);
        }
    }
    if !left.is_empty() {
        return Err(ResetError::Left(left));
    }
    for location in locations
        .iter()
        .rev()
        .filter(|location| Some(location.dir.as_path()) != kept)
    {
        // The directory stays if somebody else has files in it, or if it is a mount point.
        drop(fs::remove_dir(&location.dir));
    }
    Ok(())
}

impl Location {
    /// The position in the order of removal, from the end; `None` if the file is not skep's.
    fn rank(&self, name: &str) -> Option<usize> {
        let known = |known: &&str| name == *known || known.ends_with('.') && name.starts_with(*known);
        // Includes temporary files, and old ones such as `checkpoint.damaged`.
        let derived = |known: &&str| {
            name.strip_prefix(*known)
                .is_some_and(|rest| rest.starts_with(['.', '~', '-']))
        };
        self.names.iter().position(|name| known(name) || derived(name))
    }

    fn has(&self, name: &str) -> bool {
        self.rank(name).is_some()
    }

    fn what(&self) -> &'static str {
        match self.names {
            names if names == AGENT => "what the node remembers",
            names if names == SERVER => "the cluster's state",
            _ => "certificates, keys and tokens",
        }
    }
}

/// The directories to which skep's daemons have written, the outermost first.
pub(super) fn locations(data_dir: &Path) -> Vec<Location> {
    let location = |dir: PathBuf, names| Location { dir, names };
    let agent = data_dir.join("agent");
    let server = data_dir.join("server");
    let mut locations = Vec::new();
    let has_agent = is_agents(&agent);
    let has_server = is_servers(&server);
    if has_agent || has_server || data_dir.join("member.json").exists() {
        locations.push(location(data_dir.to_owned(), HOME));
    } else if is_agents(data_dir) {
        locations.push(location(data_dir.to_owned(), AGENT));
    }
    if has_agent {
        locations.push(location(agent, AGENT));
    }
    if has_server {
        locations.push(location(server, SERVER));
    }
    locations
}

/// True where an agent of this directory has connected pods itself.
pub(super) fn has_gate(data_dir: &Path) -> bool {
    let directories = [data_dir.to_owned(), data_dir.join("agent")];
    let mut files = directories
        .iter()
        .flat_map(|directory| entries(directory).unwrap_or_default());
    files.any(|file| is_gate(&file))
}

fn is_gate(file: &Path) -> bool {
    let name = file.file_name().and_then(|name| name.to_str());
    name.is_some_and(|name| name.starts_with("gate-"))
}

fn is_agents(dir: &Path) -> bool {
    let is_uid = |name: &str| name.len() == 36 && name.chars().all(|c| c == '-' || c.is_ascii_hexdigit());
    let pods = entries(&dir.join("pods")).unwrap_or_default();
    let mut names = pods
        .iter()
        .map(|pod| pod.file_name().and_then(|name| name.to_str()));
    // A deleted directory may still have mounts.
    let has_pods = !pods.is_empty() && names.all(|name| name.is_some_and(is_uid));
    dir.join("agent.lock").exists() || has_pods
}

fn is_servers(dir: &Path) -> bool {
    dir.join("LOCK").exists()
}

/// The entries of a directory by name; none if it does not exist or is not a directory. Symlinks are not followed.
fn entries(dir: &Path) -> Result<Vec<PathBuf>, ResetError> {
    let failed = |source| ResetError::Files {
        path: dir.to_owned(),
        source,
    };
    if !fs::symlink_metadata(dir).is_ok_and(|meta| meta.is_dir()) {
        return Ok(Vec::new());
    }
    let found = fs::read_dir(dir).and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect());
    let mut found: Vec<PathBuf> = found.map_err(failed)?;
    found.sort();
    Ok(found)
}

/// The mounts below the directory: skep's own, which are its pods', the gate and DRBD's helper, and foreign ones.
fn mounts(data_dir: &Path) -> Result<(Vec<PathBuf>, Vec<PathBuf>), ResetError> {
    let all = skep_sys::mountinfo::read().map_err(|source| ResetError::Files {
        path: data_dir.to_owned(),
        source,
    })?;
    let pods = [data_dir.join("pods"), data_dir.join("agent/pods")];
    let is_pods = |pods: &PathBuf, point: &Path| point != pods && point.starts_with(pods);
    let is_program = |point: &Path| is_gate(point) || point.ends_with("drbd-helper");
    let is_own = |point: &PathBuf| {
        pods.iter()
            .any(|pods| is_pods(pods, point) || (point.parent() == pods.parent() && is_program(point)))
    };
    let points = all.into_iter().map(|mount| mount.point);
    Ok(points
        .filter(|point| point != data_dir && point.starts_with(data_dir))
        .partition(is_own))
}

/// Size on disk, without mounts and the targets of symlinks.
fn size(path: &Path, mounts: &[PathBuf]) -> u64 {
    let Some(meta) = fs::symlink_metadata(path)
        .ok()
        .filter(|_| !mounts.iter().any(|mount| mount == path))
    else {
        return 0;
    };
    let below = entries(path).unwrap_or_default();
    meta.blocks() * 512 + below.iter().map(|path| size(path, mounts)).sum::<u64>()
}

/// Removes a file or directory, except for anything mounted in it.
fn remove_tree(path: &Path, mounts: &[PathBuf], left: &mut Vec<String>) {
    if mounts.iter().any(|mount| mount == path) {
        return;
    }
    let Ok(meta) = fs::symlink_metadata(path) else {
        return;
    };
    let holds_mount = mounts.iter().any(|mount| mount.starts_with(path));
    let removed = if !meta.is_dir() {
        fs::remove_file(path)
    } else if holds_mount {
        for path in entries(path).unwrap_or_default() {
            remove_tree(&path, mounts, left);
        }
        return;
    } else {
        fs::remove_dir_all(path)
    };
    match removed {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            left.push(format!("cannot remove {}: {error}", path.display()));
        }
        _ => {}
    }
}
