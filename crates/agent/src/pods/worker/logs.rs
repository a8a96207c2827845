//! Keeps the links to the logs of a pod's containers. A pod runs without them too.

use std::sync::Arc;

use skep_agent_node::volumes::log_links::Log;
use skep_agent_runtime::blocking::blocking;
use skep_api::Pod;

use super::Executor;
use crate::pods::lifecycle::Run;

/// Links the log of a run into the node's directory for log shippers.
pub(super) async fn link(executor: &Executor, pod: &Arc<Pod>, container: &str, run: &Run) {
    let (Some(root), Some(file)) = (
        executor.config.log_dir.clone(),
        executor.runtime.log_file(&run.id),
    ) else {
        return;
    };
    let log = Log {
        container: container.to_owned(),
        attempt: run.attempt,
        id: run.id.clone(),
        file,
    };
    let volumes = executor.volumes.clone();
    let linked = Arc::clone(pod);
    if let Err(error) = blocking(move || volumes.link_log(&root, &linked, &log)).await {
        tracing::warn!(pod = %pod.metadata.key(), %error, "log shippers will not find the log; see --pod-log-dir");
    }
}

/// Removes the links of a run that is gone.
pub(super) async fn unlink(executor: &Executor, pod: &Pod, id: &str) {
    let volumes = executor.volumes.clone();
    let uid = pod.metadata.uid.clone();
    let id = id.to_owned();
    if let Err(error) = blocking(move || volumes.unlink_log(&uid, &id)).await {
        tracing::warn!(pod = %pod.metadata.key(), %error, "cannot remove the links to a log");
    }
}
