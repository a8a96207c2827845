//! Finds containers that the engine lists as running although their process is gone.
//!
//! On an overloaded machine, containerd may give the socket of a shared shim to a new one. At its next restart it then kills the
//! containers of the old shim, and Docker does not learn of that.

use std::{path::Path, sync::Arc};

use skep_agent_node::spec::label;
use skep_agent_runtime::{Container, ContainerId, RunState, Runtime};

/// Has the engine record the end of each such container, so that its pod starts it again.
pub(super) fn stop_all(runtime: &Arc<dyn Runtime>, containers: &[Container]) {
    for container in containers.iter().filter(|one| has_vanished(&**runtime, one)) {
        tokio::spawn(stop(Arc::clone(runtime), container.id.clone()));
    }
}

/// The log file shows that the engine is on this machine.
fn has_vanished(runtime: &dyn Runtime, container: &Container) -> bool {
    container.labels.contains_key(label::SHIM)
        && matches!(container.state, RunState::Running { .. })
        && container.pid > 0
        && !Path::new("/proc").join(container.pid.to_string()).exists()
        && runtime.log_file(&container.id).is_some_and(|file| file.exists())
}

async fn stop(runtime: Arc<dyn Runtime>, id: ContainerId) {
    // The engine may see processes that the agent does not, and the list may be out of date.
    let is_alive = matches!(runtime.usage(&id, false).await, Ok(Some(usage)) if usage.pids > 0);
    if !is_alive
        && let Ok(Some(container)) = runtime.container(&id).await
        && has_vanished(&*runtime, &container)
    {
        let error = runtime.stop(&id, std::time::Duration::ZERO).await.err();
        tracing::warn!(
            container = container.name,
            ?error,
            "the engine had missed the end of a container"
        );
    }
}
