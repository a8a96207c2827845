//! Starts, supervises and stops the agent's tasks; a task that ends unexpectedly ends the agent.

mod parts;
mod tasks;

use std::{sync::Arc, time::Duration};

use skep_agent_node::{
    Bridge, NodeIdentity,
    checkpoint::{self, Disk, Saved},
    config::AgentConfig,
};
use skep_agent_runtime::{
    Runtime,
    blocking::{blocking, joined},
};
use skep_agent_storage as storage;
use skep_net_kernel::Dataplane;
use tokio_util::sync::CancellationToken;

use self::{
    parts::Parts,
    tasks::{Tasks, start},
};
use crate::{engine, error::AgentError, lock::Lock, membership::Membership};

/// Timeout for the tasks to end; containers do not depend on it.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(5);

/// Timeout for the final cleanup.
const CLEANUP_TIMEOUT: Duration = Duration::from_secs(5);

/// Runs an agent on an engine until `shutdown` is cancelled.
pub(crate) async fn run(
    config: AgentConfig,
    runtime: Arc<dyn Runtime>,
    dataplane: Arc<dyn Dataplane>,
    shutdown: CancellationToken,
) -> Result<(), AgentError> {
    let _lock = Lock::take(&config.data_dir)?;
    storage::clear_mounts(&config.data_dir);
    let membership = Membership::open(&config)?;
    if let Some(membership) = &membership {
        tokio::select! {
            joined = membership.join() => joined?,
            () = shutdown.cancelled() => return Ok(()),
        }
    }
    let location = checkpoint::Location::new(&config.data_dir, &config.checkpoint_check);
    let (disk, saved) = open_checkpoint(location.clone()).await;
    let identity = NodeIdentity::open(&config.data_dir, &config.node_name, &saved).map_err(|source| {
        AgentError::DataDir {
            path: config.data_dir.clone(),
            source,
        }
    })?;
    let stop_writing = CancellationToken::new();
    let mut tasks = Tasks::new();
    let outside = (runtime, dataplane);
    let parts = start(&mut tasks, config, identity, outside, membership, saved).await?;
    let writer = tokio::spawn(checkpoint::write(
        Arc::clone(&parts.checkpoint),
        disk,
        location,
        stop_writing.clone(),
    ));
    let ended = tokio::select! {
        () = shutdown.cancelled() => Ok(()),
        Some(ended) = tasks.join_next() => Err(ended),
    };
    tasks.abort_all();
    stop_writing.cancel();
    let ends = async {
        // The last statuses are written before another agent can use the directory.
        drop(writer.await);
        while tasks.join_next().await.is_some() {}
        storage::resume_paused(&parts.storage).await;
    };
    if tokio::time::timeout(SHUTDOWN_TIMEOUT, ends).await.is_err() {
        tracing::warn!("timed out waiting for the agent's tasks to end");
    }
    match ended {
        Ok(()) => {
            remove_unused_network(&parts).await;
            Ok(())
        }
        Err(ended) => joined(ended).map_or(Ok(()), |part| Err(AgentError::PartEnded(part))),
    }
}

/// Opens the checkpoint and reads its content. If it cannot be opened now, the agent runs without it and retries.
async fn open_checkpoint(location: checkpoint::Location) -> (Option<Disk>, Saved) {
    match blocking(move || Disk::open_once_closed(&location)).await {
        Ok((disk, saved)) => (Some(disk), saved),
        Err(error) => {
            let error = &error as &dyn std::error::Error;
            tracing::warn!(error, "there is no checkpoint to start from");
            (None, Saved::default())
        }
    }
}

/// Leaves nothing behind where no pod is left. With pods, their network stays for them.
async fn remove_unused_network(parts: &Parts) {
    let is_there = match parts.addresses.bridge() {
        Bridge::Untried | Bridge::Failed(_) => false,
        Bridge::Ready => parts.addresses.borrowed_network().is_none(),
        // The proxy for Ingresses and announced addresses go on, and lead to the pods of other nodes.
        Bridge::Replaced | Bridge::ReplacementFailed(_) => {
            parts.ingress.status().is_none() && parts.addresses.announced().is_empty()
        }
    };
    if !is_there {
        return;
    }
    let remove = async {
        let containers = engine::containers(&parts.identity, &*parts.runtime)
            .await
            .map_err(|error| error.to_string())?;
        if !containers.is_empty() {
            return Ok(());
        }
        if parts.config.connects_pods() {
            // Without its socket, netd ends.
            drop(std::fs::remove_file(skep_net_daemon::socket(
                &parts.config.data_dir,
            )));
            return parts.network.tear_down(&parts.identity.owner()).await;
        }
        let removed = parts.runtime.remove_network(&parts.addresses.bridge_name()).await;
        removed.map_err(|error| error.to_string())
    };
    if let Ok(Err(error)) = tokio::time::timeout(CLEANUP_TIMEOUT, remove).await {
        tracing::warn!(error, "cannot remove the pods' network, which no pod uses");
    }
}
