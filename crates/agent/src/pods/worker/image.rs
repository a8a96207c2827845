//! Sees to it that a container's image is there, by its pull policy. With any policy, a name in the cluster's registry wins
//! over the engine's, and a stack's pin over both.

use std::time::Instant;

use skep_agent_node::spec::{ContainerLabels, label, pull_credentials};
use skep_agent_runtime::{ImageInfo, RuntimeError};
use skep_api::{
    Container, ImagePullPolicy,
    image::{Digest, Reference},
    stack::{CONTAINER_OPTIONS, ImagePin},
};
use skep_proto::pod_messages;

use super::{
    image_policy,
    job::{Job, secrets},
    outcome::{ActionResult, Observation, Problem},
};
use crate::{
    images::pins::PinRecord,
    pods::lifecycle::{IMAGE_LABEL, Image},
};

pub(super) async fn ensure(job: &Job, name: &str, attempt: u32) -> ActionResult {
    let Some(container) = job.container(name) else {
        return Ok(Vec::new());
    };
    let info = match of_former_run(job, container, attempt).await {
        Some(info) => info,
        None => obtain(job, container)
            .await
            .map_err(|problem| (Vec::new(), problem))?,
    };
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
    let found = match ImagePin::of(&job.desired.pod.metadata, container) {
        Some(pin) => Box::pin(find_pinned(job, container, &pin)).await,
        None => find(job, container).await,
    };
    match found {
        Ok(info) => Ok(info),
        Err(mut problem) => {
            if !problem.passing {
                // Only after the engine has failed: it takes some names that are no references, such as ids.
                if let Err(error) = container.image.parse::<Reference>() {
                    problem = Problem::new(
                        "InvalidImageName",
                        format!("couldn't parse image name {:?}: {error}", container.image),
                    );
                    job.emit_event(name, true, "InspectFailed", problem.message.clone());
                }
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

/// The image with which the container of a stack has run so far, if no deployment has pinned one.
async fn of_former_run(job: &Job, container: &Container, attempt: u32) -> Option<ImageInfo> {
    let pod = &job.desired.pod.metadata;
    if attempt == 0
        || !pod.annotations.contains_key(CONTAINER_OPTIONS)
        || ImagePin::of(pod, container).is_some()
        || policy(container) == ImagePullPolicy::Always
        || image_policy::is_enforced(job)
    {
        return None;
    }
    let runtime = &job.executor.runtime;
    let mut labels = job.executor.identity.labels();
    labels.insert(label::POD_UID.to_owned(), pod.uid.clone());
    labels.insert(IMAGE_LABEL.to_owned(), container.image.clone());
    let runs = runtime.containers(&labels).await.ok()?;
    let (_, id) = runs
        .into_iter()
        .filter_map(|run| {
            let labels = ContainerLabels::parse(&run.labels)?;
            (labels.container_name == container.name).then_some((labels.attempt, run.image_id))
        })
        .max()?;
    Some(present(job, container, runtime.image(&id).await.ok()??))
}

/// The pinned image, or the one that stands for it on this node.
async fn find_pinned(job: &Job, container: &Container, pin: &ImagePin) -> Result<ImageInfo, Problem> {
    let record = PinRecord::new(
        &job.executor.config.data_dir,
        &job.desired.pod.metadata.namespace,
        pin,
    );
    let recorded = record.read().await;
    if let Some(id) = &recorded
        && let Some(info) = by_id(job, container, id).await?
    {
        check_other_tags(job, container, &info).await?;
        return Ok(present(job, container, info));
    }
    // Admission has judged the name, and the author of a pod may write any id beside it. An image whose tag has moved on has no name.
    let is_allowed = |info: &ImageInfo| {
        is_of_repository(info, &pin.image) || info.names.is_empty() && !image_policy::is_enforced(job)
    };
    let info = match by_id(job, container, &pin.id).await?.filter(is_allowed) {
        Some(info) => present(job, container, info),
        None => fetch_pinned(job, container, pin, recorded.as_ref() == Some(&pin.id)).await?,
    };
    check_other_tags(job, container, &info).await?;
    if is_of_repository(&info, &pin.image) {
        record.write(info.id.clone()).await;
    }
    Ok(info)
}

/// A pinned image that has other tags than the container's has to pass the policies under one of them.
async fn check_other_tags(job: &Job, container: &Container, info: &ImageInfo) -> Result<(), Problem> {
    if !lacks_tag(info, &container.image) {
        return Ok(());
    }
    let is_tag = |name: &&String| {
        let name = name.parse::<Reference>();
        name.is_ok_and(|name| name.digest().is_none() && is_in_repository(&name, &container.image))
    };
    let mut refusal = None;
    for tag in info.names.iter().filter(is_tag) {
        match image_policy::decide(job, tag).await.refusal() {
            Some(violation) => refusal = Some(format!("{} is pinned to {tag}: {violation}", container.image)),
            None => return Ok(()),
        }
    }
    let Some(message) = refusal else {
        return Ok(());
    };
    job.emit_event(&container.name, true, image_policy::REASON, message.clone());
    Err(Problem::new(image_policy::REASON, message))
}

async fn by_id(job: &Job, container: &Container, id: &str) -> Result<Option<ImageInfo>, Problem> {
    if policy(container) == ImagePullPolicy::Always || id.parse::<Digest>().is_err() {
        return Ok(None);
    }
    let found = job.executor.runtime.image(id).await;
    found.map_err(|error| Problem::engine("ImageInspectError", &error))
}

/// By its digest, or else under its tag. An image that is built on each node has another id on each, so a node that has
/// never had it runs its own.
async fn fetch_pinned(
    job: &Job,
    container: &Container,
    pin: &ImagePin,
    had_it: bool,
) -> Result<ImageInfo, Problem> {
    let mut why = "it is from no registry".to_owned();
    let mut has_registry = false;
    if let Some(reference) = pin.reference() {
        let by_digest = Container {
            image: reference.familiar(),
            ..container.clone()
        };
        match find(job, &by_digest).await {
            Err(problem) if !problem.passing => why = problem.message,
            result => return result,
        }
        has_registry = if pin.node.is_empty() {
            job.executor.images.is_in_cluster(&by_digest.image).await
        } else {
            // The containerd store gives every image its id as a digest.
            pin.digest != pin.id
        };
    }
    let tag = &pin.image;
    let lack = format!(
        "{tag} was deployed as the image {}, which this node cannot get ({why})",
        pin.short_id()
    );
    match find(job, container).await {
        Ok(info) if info.id == pin.id => Ok(info),
        Ok(info) if !has_registry && !had_it => {
            let message = format!(
                "{lack}: it runs its own {}; `skep image push {tag}` gives all nodes the same",
                info.id
            );
            job.emit_event(&container.name, true, "ImageDiffers", message);
            Ok(info)
        }
        Err(problem) if problem.passing => Err(problem),
        _ => {
            let message = format!(
                "{lack}: run `skep image push {tag}` where that image is, or `skep stack up --force-recreate` for the tag's present image"
            );
            job.emit_event(
                &container.name,
                true,
                "Failed",
                pod_messages::pull_failed(tag, &message),
            );
            Err(Problem::new("ErrImagePull", message))
        }
    }
}

fn is_of_repository(info: &ImageInfo, image: &str) -> bool {
    let mut names = info
        .names
        .iter()
        .filter_map(|name| name.parse::<Reference>().ok());
    names.any(|name| is_in_repository(&name, image))
}

fn is_in_repository(name: &Reference, image: &str) -> bool {
    image
        .parse::<Reference>()
        .is_ok_and(|image| name.repository() == image.repository())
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
    let users = pull_credentials(&secrets(job), image);
    match job.executor.images.pull_as_any(image, users).await {
        Ok(info) => {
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
