//! Measures the resource usage of containers.

use std::{
    collections::HashMap,
    path::{Path, PathBuf},
};

use bollard::{
    Docker as Client,
    models::{ContainerMemoryStats, ContainerStatsResponse},
    query_parameters::{InspectContainerOptions, StatsOptionsBuilder},
};
use futures::StreamExt;
use skep_agent_runtime::{RuntimeError, Usage};

use super::{error, procfs};

/// The error for a container that joins one with a disabled network. Docker 20.10 answers with empty statistics instead.
const NO_SANDBOX: &str = "invalid id";

pub(super) async fn of(client: &Client, id: &str, with_disk: bool) -> Result<Option<Usage>, RuntimeError> {
    let Some(stats) = stats(client, id).await? else {
        return Ok(None);
    };
    let disk_bytes = if with_disk { disk(client, id).await? } else { 0 };
    Ok(Some(Usage {
        disk_bytes,
        ..of_stats(&stats)
    }))
}

pub(super) async fn stats(client: &Client, id: &str) -> Result<Option<ContainerStatsResponse>, RuntimeError> {
    let options = StatsOptionsBuilder::new().stream(false).one_shot(true).build();
    match client.stats(id, Some(options)).next().await.transpose() {
        Err(failure) if error::is_not_found(&failure) => Ok(None),
        Err(failure) if failure.to_string().contains(NO_SANDBOX) => {
            Ok(Some(ContainerStatsResponse::default()))
        }
        answer => answer.map_err(error::from),
    }
}

fn of_stats(stats: &ContainerStatsResponse) -> Usage {
    let pids = stats.pids_stats.as_ref().and_then(|pids| pids.current);
    Usage {
        memory_bytes: stats.memory_stats.as_ref().map_or(0, working_set),
        pids: pids.unwrap_or(0),
        disk_bytes: 0,
    }
}

/// Memory without reclaimable page cache; the keys differ between cgroup v1 and v2.
pub(super) fn working_set(memory: &ContainerMemoryStats) -> u64 {
    let nothing = HashMap::new();
    let parts = memory.stats.as_ref().unwrap_or(&nothing);
    let inactive = parts
        .get("total_inactive_file")
        .or_else(|| parts.get("inactive_file"));
    let used = memory.usage.unwrap_or(0);
    used.saturating_sub(inactive.copied().unwrap_or(0))
}

/// The size of its writable layer, and of its log if that is a file on this machine.
pub(super) async fn disk(client: &Client, id: &str) -> Result<u64, RuntimeError> {
    let found = match client
        .inspect_container(id, Some(InspectContainerOptions { size: true }))
        .await
    {
        Ok(found) => found,
        Err(failure) if error::is_not_found(&failure) => return Ok(0),
        Err(failure) => return Err(error::from(failure)),
    };
    let files = found
        .size_rw
        .and_then(|bytes| u64::try_from(bytes).ok())
        .unwrap_or(0);
    Ok(files + found.log_path.map_or(0, |path| log_bytes(Path::new(&path))))
}

/// With the containerd image store, the engine does not name the directory, and only a running container shows it.
pub(super) async fn writable_layer(client: &Client, id: &str) -> Option<PathBuf> {
    let found = client.inspect_container(id, None).await.ok()?;
    if let Some(named) = found
        .graph_driver
        .and_then(|mut driver| driver.data.remove("UpperDir"))
    {
        return Some(named.into());
    }
    let pid = i32::try_from(found.state?.pid?).ok()?;
    procfs::belongs_to(pid, id).then(|| procfs::upper_directory(pid))?
}

/// The size of the log with its rotated files.
fn log_bytes(path: &Path) -> u64 {
    let (Some(dir), Some(name)) = (path.parent(), path.file_name().and_then(|name| name.to_str())) else {
        return 0;
    };
    let entries = std::fs::read_dir(dir).into_iter().flatten().flatten();
    let parts = entries.filter(|entry| {
        entry
            .file_name()
            .to_str()
            .is_some_and(|found| found.starts_with(name))
    });
    parts.filter_map(|entry| Some(entry.metadata().ok()?.len())).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pages_that_can_be_dropped_do_not_count_in_either_cgroup() {
        let memory = |name: &str| ContainerMemoryStats {
            usage: Some(100),
            stats: Some(HashMap::from([(name.to_owned(), 30)])),
            ..ContainerMemoryStats::default()
        };
        assert_eq!(working_set(&memory("total_inactive_file")), 70);
        assert_eq!(working_set(&memory("inactive_file")), 70);
        assert_eq!(working_set(&memory("other")), 100);
        assert_eq!(working_set(&ContainerMemoryStats::default()), 0);
    }

    #[test]
    fn a_log_counts_with_its_older_parts() {
        let dir = tempfile::tempdir().unwrap();
        for (name, len) in [("c-json.log", 10), ("c-json.log.1", 5), ("config.json", 99)] {
            std::fs::write(dir.path().join(name), vec![b'x'; len]).unwrap();
        }
        assert_eq!(log_bytes(&dir.path().join("c-json.log")), 15);
        assert_eq!(log_bytes(Path::new("/no/such/log")), 0);
    }
}
