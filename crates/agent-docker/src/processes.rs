//! Lists and signals the processes of a container.

use bollard::{Docker as Client, query_parameters::KillContainerOptionsBuilder};
use skep_agent_runtime::RuntimeError;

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
