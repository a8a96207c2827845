//! Lists and signals the processes of a container.

use bollard::{Docker as Client, query_parameters::KillContainerOptionsBuilder};
use skep_agent_runtime::RuntimeError;
use skep_api::LinuxContainerUser;

use super::error;

pub(super) async fn signal(client: &Client, id: &str, signal: &str) -> Result<(), RuntimeError> {
    let options = KillContainerOptionsBuilder::new().signal(signal).build();
    client
        .kill_container(id, Some(options))
        .await
        .map_err(error::from)
}

pub(super) async fn list(client: &Client, id: &str) -> Result<Vec<Vec<String>>, RuntimeError> {
    let table = client.top_processes(id, None).await.map_err(error::from)?;
    Ok(table
        .titles
        .into_iter()
        .chain(table.processes.unwrap_or_default())
        .collect())
}

/// The engine knows only the user's name. The process id may be one of another machine, or in use again.
pub(super) fn user(id: &str, pid: i32) -> Option<LinuxContainerUser> {
    let read = |file: &str| std::fs::read_to_string(format!("/proc/{pid}/{file}")).ok();
    let status = read("status").filter(|_| read("cgroup").is_some_and(|cgroup| cgroup.contains(id)))?;
    let numbers = |field: &str| -> Vec<i64> {
        let line = status
            .lines()
            .find_map(|line| line.strip_prefix(field))
            .unwrap_or_default();
        line.split_whitespace()
            .filter_map(|number| number.parse().ok())
            .collect()
    };
    let mut supplemental_groups = numbers("Groups:");
    supplemental_groups.dedup();
    Some(LinuxContainerUser {
        uid: *numbers("Uid:").first()?,
        gid: *numbers("Gid:").first()?,
        supplemental_groups,
    })
}
