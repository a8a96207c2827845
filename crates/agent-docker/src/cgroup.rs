//! The parent cgroup of a pod's containers. The engine places containers in one, but sets no limits on it and never removes it.
//!
//! The cgroup is a sibling of the engine's other containers, so that CPU weights compare: `/docker/skep_UID` with the cgroupfs driver,
//! `system-skep_UID.slice` with the systemd driver.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use bollard::{Docker as Client, models::SystemInfoCgroupDriverEnum as Driver};
use skep_agent_runtime::{CgroupSpec, RuntimeError};
use skep_sys::systemctl;

use super::{
    error, flavour,
    resources::{CPU_PERIOD, memory, quota},
};

const CGROUPS: &str = "/sys/fs/cgroup";
/// Where systemd keeps properties that last until the next boot.
const UNIT_PROPERTIES: &str = "/run/systemd/system.control";

pub(super) async fn ensure(
    client: &Client,
    pod_uid: &str,
    spec: CgroupSpec,
    runtime: &str,
) -> Result<String, RuntimeError> {
    let components = client.version().await.map_err(error::from)?.components;
    let mut components = components.iter().flatten();
    let info = client.info().await.map_err(error::from)?;
    let is_curved = match flavour::crun_version(&info, runtime) {
        Some(version) => has_weight_curve("crun", &version),
        None => components.any(|one| has_weight_curve(&one.name, &one.version)),
    };
    let mut limits = Limits::of(spec, is_curved);
    // As the engine does for containers, leaves out the limits that the kernel lacks.
    limits.memory_bytes.take_if(|_| info.memory_limit == Some(false));
    limits.quota.take_if(|_| info.cpu_cfs_quota == Some(false));
    let name = name(pod_uid);
    let made = match info.cgroup_driver {
        Some(Driver::SYSTEMD) => make_slice(&name, &limits).await,
        Some(Driver::CGROUPFS) => make_directories(Path::new(CGROUPS), &name, &limits),
        _ => Err(io::Error::other("the engine runs without cgroups")),
    };
    made.map_err(|failure| {
        RuntimeError::Engine(format!("cannot create a cgroup for spec.resources: {failure}"))
    })
}

pub(super) async fn remove(pod_uid: &str) -> Result<(), RuntimeError> {
    let name = name(pod_uid);
    let removed = remove_slice(&name).await.and_then(|()| remove_directories(&name));
    removed.map_err(|failure| RuntimeError::Engine(format!("cannot remove the cgroup {name}: {failure}")))
}

/// Without dashes, which separate the levels of a slice.
fn name(pod_uid: &str) -> String {
    format!(
        "skep_{}",
        pod_uid.replace(|c: char| !c.is_ascii_alphanumeric(), "")
    )
}

fn slice(name: &str) -> String {
    format!("system-{name}.slice")
}

/// A [`CgroupSpec`] in the kernel's units.
struct Limits {
    /// For cgroup v1, 2 to 262144.
    shares: i64,
    /// For cgroup v2, 1 to 10000.
    weight: i64,
    /// Microseconds in each [`CPU_PERIOD`].
    quota: Option<i64>,
    memory_bytes: Option<i64>,
}

impl Limits {
    fn of(spec: CgroupSpec, is_curved: bool) -> Self {
        Self {
            shares: spec.cpu_shares,
            weight: weight(spec.cpu_shares, is_curved),
            quota: quota(spec.cpu_limit_millis),
            memory_bytes: memory(spec.memory_limit_bytes),
        }
    }
}

/// True for a component of the engine that converts shares by a curve: runc since 1.3.2, and crun since 1.23.
fn has_weight_curve(name: &str, version: &str) -> bool {
    let numbers = version.split(|letter: char| !letter.is_ascii_digit());
    let numbers = numbers.filter_map(|number| number.parse::<u32>().ok());
    match name {
        "runc" => numbers.take(3).ge([1, 3, 2]),
        "crun" => numbers.take(2).ge([1, 23]),
        _ => false,
    }
}

/// The weight that the runtime gives a container with these shares. The curve maps the default shares to the default weight.
fn weight(shares: i64, is_curved: bool) -> i64 {
    if !is_curved {
        return 1 + (shares - 2) * 9999 / 262_142;
    }
    let log = (shares as f64).log2();
    (10_f64.powf((log - 1.0) * (log + 126.0) / 612.0).ceil() as i64).clamp(1, 10_000)
}

fn is_v2(root: &Path) -> bool {
    root.join("cgroup.controllers").exists()
}

/// systemd would overwrite values written to the files of its cgroups.
async fn make_slice(name: &str, limits: &Limits) -> io::Result<String> {
    let slice = slice(name);
    let mut properties = Vec::new();
    if is_v2(Path::new(CGROUPS)) {
        properties.push(format!("CPUWeight={}", limits.weight));
        if let Some(bytes) = limits.memory_bytes {
            properties.extend([format!("MemoryMax={bytes}"), "MemorySwapMax=0".to_owned()]);
        }
    } else {
        properties.push(format!("CPUShares={}", limits.shares));
        properties.extend(limits.memory_bytes.map(|bytes| format!("MemoryLimit={bytes}")));
    }
    // Rounded up, as runc does for the containers, whose quota may not exceed their parent's.
    let percent = limits.quota.map(|quota| (quota - 1) / (CPU_PERIOD / 100) + 1);
    properties.extend(percent.map(|percent| format!("CPUQuota={percent}%")));
    let mut args = vec!["set-property", "--runtime", slice.as_str()];
    args.extend(properties.iter().map(String::as_str));
    systemctl::run(&args).await?;
    Ok(slice)
}

async fn remove_slice(name: &str) -> io::Result<()> {
    let slice = slice(name);
    let properties = Path::new(UNIT_PROPERTIES).join(format!("{slice}.d"));
    if !properties.exists() {
        return Ok(());
    }
    systemctl::run(&["stop", &slice]).await?;
    // `systemctl revert` would reload all units.
    fs::remove_dir_all(properties)
}

fn make_directories(root: &Path, name: &str, limits: &Limits) -> io::Result<String> {
    if is_v2(root) {
        make_v2(root, name, limits)?;
    } else {
        make_v1(root, name, limits)?;
    }
    Ok(format!("/docker/{name}"))
}

fn make_v1(root: &Path, name: &str, limits: &Limits) -> io::Result<()> {
    let cpu = make_directory(&root.join("cpu"), name)?;
    set(&cpu, "cpu.shares", limits.shares)?;
    unless_missing(set(&cpu, "cpu.cfs_period_us", CPU_PERIOD))?;
    unless_missing(set(&cpu, "cpu.cfs_quota_us", limits.quota.unwrap_or(-1)))?;
    let Some(bytes) = limits.memory_bytes else {
        return Ok(());
    };
    let memory = make_directory(&root.join("memory"), name)?;
    set(&memory, "memory.use_hierarchy", 1)?;
    // The limit with swap is never below the other: it rises first, and falls last.
    drop(set(&memory, "memory.memsw.limit_in_bytes", bytes));
    set(&memory, "memory.limit_in_bytes", bytes)?;
    unless_missing(set(&memory, "memory.memsw.limit_in_bytes", bytes))
}

fn make_v2(root: &Path, name: &str, limits: &Limits) -> io::Result<()> {
    let directory = make_directory(root, name)?;
    let controllers = if limits.memory_bytes.is_some() {
        "+cpu +memory"
    } else {
        "+cpu"
    };
    for parent in [root, &root.join("docker")] {
        set(parent, "cgroup.subtree_control", controllers)?;
    }
    set(&directory, "cpu.weight", limits.weight)?;
    if let Some(quota) = limits.quota {
        set(&directory, "cpu.max", format!("{quota} {CPU_PERIOD}"))?;
    }
    let Some(bytes) = limits.memory_bytes else {
        return Ok(());
    };
    set(&directory, "memory.max", bytes)?;
    unless_missing(set(&directory, "memory.swap.max", 0))
}

fn make_directory(hierarchy: &Path, name: &str) -> io::Result<PathBuf> {
    let directory = hierarchy.join("docker").join(name);
    fs::create_dir_all(&directory).map(|()| directory)
}

/// With cgroup v1, the engine has created the directory in every hierarchy.
fn remove_directories(name: &str) -> io::Result<()> {
    let hierarchies = fs::read_dir(CGROUPS)
        .into_iter()
        .flatten()
        .flatten()
        .map(|entry| entry.path());
    let directories = hierarchies
        .chain([CGROUPS.into()])
        .map(|hierarchy| hierarchy.join("docker").join(name));
    directories
        .filter(|directory| directory.is_dir())
        .try_for_each(fs::remove_dir)
}

fn set(directory: &Path, file: &str, value: impl std::fmt::Display) -> io::Result<()> {
    let path = directory.join(file);
    let text = format!("{value}");
    let opened = fs::File::options().write(true).open(&path);
    let written = opened.and_then(|mut file| io::Write::write_all(&mut file, text.as_bytes()));
    written.map_err(|failure| io::Error::new(failure.kind(), format!("{}: {failure}", path.display())))
}

/// Kernels without swap accounting or CPU quotas lack their files.
fn unless_missing(result: io::Result<()>) -> io::Result<()> {
    match result {
        Err(failure) if failure.kind() == io::ErrorKind::NotFound => Ok(()),
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_weight_is_the_one_that_the_engines_runc_gives_a_container() {
        let weights = |version| {
            [2, 102, 1024, 2048, 262_144].map(|shares| weight(shares, has_weight_curve("runc", version)))
        };
        assert_eq!(weights("1.1.5+ds1"), [1, 4, 39, 79, 10_000]);
        assert_eq!(weights("1.3.3"), [1, 17, 100, 174, 10_000]);
        assert!(!has_weight_curve("containerd", "2.1.5"));
    }
}
