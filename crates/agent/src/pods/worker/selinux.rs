//! Labels the files that a container mounts, if the engine confines containers with SELinux.

use std::path::PathBuf;

use skep_agent_node::volumes::selinux::relabel;
use skep_agent_runtime::{ContainerSpec, blocking::blocking};
use skep_agent_storage::may_relabel;
use skep_api::{Container, Volume};

use super::{job::Job, mounts};

/// Runs before each run of a container: a restore, or the run before, may have left other labels.
pub(super) async fn label_mounts(
    job: &Job,
    container: &Container,
    spec: &ContainerSpec,
) -> Result<(), String> {
    if !job.executor.health.engine().has_selinux {
        return Ok(());
    }
    let sources = own_sources(job, container, spec);
    let labelled = blocking(move || sources.iter().map(PathBuf::as_path).try_for_each(relabel));
    labelled.await.map_err(|error| error.to_string())
}

/// The mounted paths that skep has made. The path alone does not tell: a subPath of a hostPath is bound into the data directory.
fn own_sources(job: &Job, container: &Container, spec: &ContainerSpec) -> Vec<PathBuf> {
    let pod = &job.desired.pod;
    let is_foreign = |volume: &Volume| {
        volume.host_path.is_some()
            || (volume.needs_driver() && !may_relabel(&job.executor.storage, pod, volume))
    };
    mounts::except(pod, container, spec, is_foreign)
        .into_iter()
        .filter(|mount| mount.source.starts_with(&job.executor.config.data_dir))
        .map(|mount| mount.source.clone())
        .collect()
}
