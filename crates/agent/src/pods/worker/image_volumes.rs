//! Image volumes: the files of an image, unpacked once for each pod.

use std::sync::Arc;

use skep_agent_node::volumes::Volumes;
use skep_agent_runtime::blocking::blocking;
use skep_agent_storage::StorageError;
use skep_api::Container;

use super::{image, job::Job};

/// Fills those that are not there yet. Their images are checked and pulled like those of containers.
pub(super) async fn set_up(job: &Job) -> Result<(), StorageError> {
    for volume in &job.desired.pod.spec.volumes {
        let Some(source) = &volume.image else { continue };
        let volumes = job.executor.volumes.clone();
        let pod = Arc::clone(&job.desired.pod);
        let own = volume.clone();
        let Some(draft) = blocking(move || volumes.begin_image(&pod, &own)).await? else {
            continue;
        };
        let failed = |why: &str| StorageError::NotNow(format!("image of volume {}: {why}", volume.name));
        let wanted = Container {
            image: source.reference.clone(),
            image_pull_policy: source.pull_policy,
            ..Container::default()
        };
        let image = Box::pin(image::obtain(job, &wanted)).await;
        let image = image.map_err(|problem| failed(&format!("{}: {}", problem.reason, problem.message)))?;
        let engine = job.executor.runtime.storage();
        let engine = engine.ok_or_else(|| failed("this engine cannot unpack images"))?;
        engine.unpack_image(&image.id, &draft).await?;
        blocking(move || Volumes::commit_image(&draft)).await?;
    }
    Ok(())
}
