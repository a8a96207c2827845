//! Takes a volume away from the node's pods.

use std::{collections::BTreeSet, fs, path::Path};

use nix::{
    sys::signal::{Signal, kill},
    unistd::Pid,
};
use skep_agent_node::volumes::tmpfs;
use skep_agent_runtime::blocking::blocking;

use super::slot::Slot;
use crate::{Result, Storage, error::At, pause, users};

/// DRBD's major number.
const MAJOR: u32 = 147;

/// Kills every process of the volume's pods.
///
/// When a frozen device is given up, DRBD reports success for the writes that had reached its own disk, which the other copy may lack.
/// No process may live to pass that on. The engine cannot ensure this: it signals only a container's first process, and then waits.
pub(super) async fn kill_users(storage: &Storage, id: &str) -> Result<()> {
    let data_dir = storage.data_dir.clone();
    let id = id.to_owned();
    let uses = blocking(move || users::of(&data_dir, &id)).await?;
    let containers = pause::containers(storage, uses).await?;
    let ids: Vec<String> = containers.into_iter().map(|container| container.id).collect();
    blocking(move || {
        let mut killed = BTreeSet::new();
        // A process may fork until it has the signal.
        loop {
            let count = killed.len();
            for pid in processes(&ids)?.into_iter().filter(|pid| killed.insert(*pid)) {
                let _ = kill(Pid::from_raw(pid), Signal::SIGKILL);
            }
            if killed.len() == count {
                return Ok(());
            }
        }
    })
    .await
}

/// Unmounts the device from the directories of pods. Blocks while the device is frozen.
pub(super) fn unmount(data_dir: &Path, slot: Slot) -> Result<()> {
    let device = format!("{MAJOR}:{slot}");
    skep_agent_node::volumes::Volumes::new(data_dir).hide_device(&device)?;
    Ok(tmpfs::unmount_device(data_dir, &device)?)
}

/// With either cgroup driver, a container's id is part of its cgroup's path.
fn processes(container_ids: &[String]) -> Result<Vec<i32>> {
    let entries = fs::read_dir("/proc").at("list", Path::new("/proc"))?;
    let found = entries.flatten().filter_map(|entry| {
        let pid = entry.file_name().to_str()?.parse().ok()?;
        let cgroups = fs::read_to_string(entry.path().join("cgroup")).ok()?;
        container_ids
            .iter()
            .any(|id| cgroups.contains(id.as_str()))
            .then_some(pid)
    });
    Ok(found.collect())
}
