//! Whether a container still uses what a pod has on the disk, whoever made it.

use std::collections::BTreeMap;

use skep_agent_node::spec::label;
use skep_agent_runtime::RunState;

use super::{job::Job, outcome::Problem};

/// Lists the engine's containers of the pod, whatever their cluster and node: the pod's own are gone by now.
///
/// # Errors
/// If one has not exited, or the engine does not reply.
pub(super) async fn check(job: &Job) -> Result<(), Problem> {
    let uid = &job.desired.pod.metadata.uid;
    let labels = BTreeMap::from([(label::POD_UID.to_owned(), uid.clone())]);
    let found = job.executor.runtime.containers(&labels).await;
    let found = found.map_err(|error| Problem::engine("FailedUnMount", &error))?;
    let in_use: Vec<&str> = found
        .iter()
        .filter(|container| !matches!(container.state, RunState::Exited { .. }))
        .map(|container| container.name.as_str())
        .collect();
    if in_use.is_empty() {
        return Ok(());
    }
    let message = format!(
        "the directory of pod {uid} stays: containers that are not this node's use it ({}); it goes once they have ended",
        in_use.join(", ")
    );
    if job.executor.identity.keep_directory(uid) {
        tracing::warn!("{message}");
        job.executor.events.node(true, "PodFolderInUse", message.clone());
    }
    Err(Problem::new("FailedUnMount", message))
}
