//! Sees to it that a container's image is there, by its pull policy. With any policy, a name in the cluster's registry wins
//! over the engine's.

use std::{sync::atomic::Ordering, time::Instant};

use skep_agent_node::spec::pull_credentials;
use skep_agent_runtime::{ImageInfo, RuntimeError};
use skep_api::{Container, ImagePullPolicy, image::Reference};
use skep_proto::pod_messages;

use super::{
    image_policy,
    job::{Job, secrets},
    outcome::{ActionResult, Observation, Problem},
};
use crate::pods::lifecycle::Image;

pub(super) async fn ensure(job: &Job, name: &str, attempt: u32) -> ActionResult {
    let Some(container) = job.container(name) else {
        return Ok(Vec::new());
    };
    let info = obtain(job, container)
        .await
        .map_err(|problem| (Vec::new(), problem))?;
    Ok(vec![Observation::Image(name.to_owned(), Image { attempt, info })])
}

/// Checks the container's image against the policies, and pulls it if necessary.
pub(super) async fn obtain(job: &Job, container: &Container) -> Result<ImageInfo, Problem> {
    let name = &container.name;
    let verdict = image_policy::check(job, container).await?;
    let container = &Container {
        image: verdict.pinned(&container.image),
        ..container.clone()
    };
    match find(job, container).await {
        Ok(info) => Ok(info),
        Err(mut problem) => {
            if !problem.passing {
                job.emit_event(name, true, "Failed", format!("Error: {}", problem.reason));
                if let Some(remedy) = remedy(job, container).await {
                    problem.message = format!("{}; {remedy}", problem.message);
                    job.emit_event(name, true, "Failed", remedy);
                }
            }
            Err(problem)
        }
    }
}

/// The remedy if a registry lacks an image that the machine has: it was built or loaded here.
async fn remedy(job: &Job, container: &Container) -> Option<String> {
    let image = &container.image;
    let always_pulls = policy(container) == ImagePullPolicy::Always;
    let is_here = always_pulls && matches!(job.executor.images.get(image).await, Ok(Some(_)));
    is_here.then(|| format!("the image {image} is on this machine: `imagePullPolicy: IfNotPresent` uses it"))
}

async fn find(job: &Job, container: &Container) -> Result<ImageInfo, Problem> {
    let image = &container.image;
    let failed = |error: RuntimeError| Problem::engine("ImageInspectError", &error);
    let policy = policy(container);
    if policy == ImagePullPolicy::Always {
        return pull(job, container).await;
    }
    if let Some(info) = job.executor.images.get(image).await.map_err(failed)? {
        let replacement = job.executor.images.replacement(image, &info).await;
        // By digest: the engine's tag may be a local build that is about to be pushed.
        if let Some(image) = replacement.map_err(|error| Problem::image(&error))? {
            return match job.executor.images.get(&image).await.map_err(failed)? {
                Some(info) => Ok(present(job, container, info)),
                None => {
                    pull(
                        job,
                        &Container {
                            image,
                            ..container.clone()
                        },
                    )
                    .await
                }
            };
        }
        return Ok(present(job, container, info));
    }
    // Manifests for air gaps set `Never`, and expect the images that were loaded beforehand.
    if policy == ImagePullPolicy::Never && !job.executor.images.is_in_cluster(image).await {
        let message = format!("Container image \"{image}\" is not present with pull policy of Never");
        job.emit_event(&container.name, true, "ErrImageNeverPull", message.clone());
        return Err(Problem::new("ErrImageNeverPull", message));
    }
    pull(job, container).await
}

fn present(job: &Job, container: &Container, info: ImageInfo) -> ImageInfo {
    let message = format!(
        "Container image \"{}\" already present on machine",
        container.image
    );
    job.emit_event(&container.name, false, "Pulled", message);
    info
}

/// True if the engine knows the image under other names than this tag, which then stands for other content.
pub(super) fn lacks_tag(info: &ImageInfo, image: &str) -> bool {
    let parse = |name: &str| name.parse::<Reference>().ok();
    let tag = parse(image).filter(|tag| tag.digest().is_none() && !info.names.is_empty());
    tag.is_some_and(|tag| info.names.iter().all(|name| parse(name).as_ref() != Some(&tag)))
}

async fn pull(job: &Job, container: &Container) -> Result<ImageInfo, Problem> {
    let name = &container.name;
    let image = &container.image;
    job.emit_event(name, false, "Pulling", format!("Pulling image \"{image}\""));
    let begin = Instant::now();
    match pull_as_any(job, image).await {
        Ok(info) => {
            job.executor.images.changes.fetch_add(1, Ordering::Relaxed);
            let took = begin.elapsed();
            job.emit_event(
                name,
                false,
                "Pulled",
                format!("Successfully pulled image \"{image}\" in {took:?}"),
            );
            Ok(info)
        }
        Err(error) => {
            let problem = Problem::image(&error);
            if !problem.passing {
                job.emit_event(name, true, "Failed", pod_messages::pull_failed(image, &error));
            }
            Err(problem)
        }
    }
}

/// Tries one user after the other while the registry does not let them have the image: it replies that there is none, or demands
/// another user.
async fn pull_as_any(job: &Job, image: &str) -> Result<ImageInfo, RuntimeError> {
    let mut users = pull_credentials(&secrets(job), image).into_iter();
    let mut result = job.executor.images.pull(image, users.next()).await;
    for user in users {
        if !matches!(
            result,
            Err(RuntimeError::Unauthorized(_) | RuntimeError::NotFound(_))
        ) {
            break;
        }
        result = job.executor.images.pull(image, Some(user)).await;
    }
    result
}

/// The stated policy; Always for `:latest` and no tag, else IfNotPresent.
fn policy(container: &Container) -> ImagePullPolicy {
    container.image_pull_policy.unwrap_or_else(|| {
        let image = container.image.as_str();
        let last = image.rsplit('/').next().unwrap_or(image);
        let is_moving = !image.contains('@') && (!last.contains(':') || last.ends_with(":latest"));
        if is_moving {
            ImagePullPolicy::Always
        } else {
            ImagePullPolicy::IfNotPresent
        }
    })
}
