//! Pulls, lists and removes images.

use std::time::Duration;

use bollard::{
    Docker as Client,
    auth::DockerCredentials,
    models::{HealthConfig, ImageInspect, ImageSummary},
    query_parameters::{
        CreateImageOptionsBuilder, InspectImageOptions, ListImagesOptions, RemoveImageOptions,
        TagImageOptionsBuilder,
    },
};
use futures::TryStreamExt;
use skep_agent_runtime::{Credentials, ImageInfo, RuntimeError, engine_name};
use skep_api::stack::HealthCheck;
use skep_image_registry::Reference;

use super::error;

/// Timeout for the registry's first answer; the layers may take longer.
const PULL_TIMEOUT: Duration = Duration::from_secs(300);

pub(super) async fn pull(
    client: &Client,
    image: &str,
    credentials: Option<&Credentials>,
) -> Result<(), RuntimeError> {
    let (name, tag) = split(image);
    let options = CreateImageOptionsBuilder::new().from_image(name).tag(tag).build();
    let credentials = credentials.map(for_engine);
    let client = client.clone().with_timeout(PULL_TIMEOUT);
    let progress = client.create_image(Some(options), None, credentials);
    progress.try_for_each(async |_| Ok(())).await.map_err(error::from)
}

/// The engine takes a refresh token in a field of its own only.
fn for_engine(credentials: &Credentials) -> DockerCredentials {
    let secret = Some(credentials.password.clone());
    let is_token = credentials.username == skep_image_registry::IDENTITY_TOKEN;
    let (identitytoken, password) = if is_token { (secret, None) } else { (None, secret) };
    DockerCredentials {
        username: (!is_token).then(|| credentials.username.clone()),
        password,
        identitytoken,
        serveraddress: Some(credentials.server.clone()),
        ..DockerCredentials::default()
    }
}

pub(super) async fn find(client: &Client, image: &str) -> Result<Option<ImageInfo>, RuntimeError> {
    match client.inspect_image(image, None::<InspectImageOptions>).await {
        Ok(found) => Ok(Some(from_inspect(found))),
        Err(failure) if error::is_not_found(&failure) => Ok(None),
        Err(failure) => Err(error::from(failure)),
    }
}

/// The name under which the engine knows an image: the alias of its digest, if it was imported.
pub(super) async fn local_name(client: &Client, image: &str) -> Result<String, RuntimeError> {
    let pinned = image
        .parse::<Reference>()
        .ok()
        .filter(|image| image.digest().is_some());
    Ok(match pinned.as_ref().map(engine_name) {
        Some(alias) if find(client, &alias).await?.is_some() => alias,
        _ => image.to_owned(),
    })
}

pub(super) async fn tag(client: &Client, image: &str, name: &str) -> Result<(), RuntimeError> {
    let (repository, tag) = split(name);
    let options = TagImageOptionsBuilder::new().repo(repository).tag(tag).build();
    client.tag_image(image, Some(options)).await.map_err(error::from)
}

pub(super) async fn list(client: &Client) -> Result<Vec<ImageInfo>, RuntimeError> {
    let found = client
        .list_images(None::<ListImagesOptions>)
        .await
        .map_err(error::from)?;
    Ok(found.into_iter().map(from_summary).collect())
}

/// Removes an image with all its names, or leaves it unchanged.
///
/// The engine removes an image with one name by its id, unless it is in use. An image with several names needs force, which
/// also removes it from under stopped containers. So the other names are removed first, and restored if the image stays.
pub(super) async fn remove(client: &Client, id: &str) -> Result<(), RuntimeError> {
    let Some(image) = find(client, id).await? else {
        return Ok(());
    };
    let tags = image.names.iter().filter(|name| !name.contains('@'));
    let mut taken = Vec::new();
    let mut removed = Ok(());
    for name in tags.skip(1).chain(std::iter::once(&image.id)) {
        removed = match client.remove_image(name, None::<RemoveImageOptions>, None).await {
            Err(failure) if !error::is_not_found(&failure) => Err(error::from(failure)),
            _ => Ok(()),
        };
        if removed.is_err() {
            break;
        }
        taken.push(name);
    }
    if removed.is_err() {
        for name in taken {
            tag(client, &image.id, name).await?;
        }
    }
    removed
}

fn from_inspect(found: ImageInspect) -> ImageInfo {
    let config = found.config.unwrap_or_default();
    ImageInfo {
        id: found.id.unwrap_or_default(),
        names: names(
            found.repo_tags.unwrap_or_default(),
            found.repo_digests.unwrap_or_default(),
        ),
        size_bytes: bytes(found.size),
        created: found.created.and_then(|time| time.parse().ok()),
        user: config.user.unwrap_or_default(),
        entrypoint: config.entrypoint.unwrap_or_default(),
        command: config.cmd.unwrap_or_default(),
        volumes: config.volumes.unwrap_or_default(),
        label_keys: config.labels.unwrap_or_default().into_keys().collect(),
        health: health_check(config.healthcheck.unwrap_or_default()),
    }
}

fn health_check(found: HealthConfig) -> HealthCheck {
    let count = |number: Option<i64>| u64::try_from(number.unwrap_or(0)).unwrap_or(0);
    let seconds = |nanos| count(nanos).div_ceil(1_000_000_000);
    HealthCheck {
        test: found.test.unwrap_or_default(),
        interval_seconds: seconds(found.interval),
        timeout_seconds: seconds(found.timeout),
        start_period_seconds: seconds(found.start_period),
        start_interval_seconds: seconds(found.start_interval),
        retries: count(found.retries),
        restarts: false,
    }
}

/// The list lacks the image's user and command.
fn from_summary(found: ImageSummary) -> ImageInfo {
    ImageInfo {
        id: found.id,
        names: names(found.repo_tags, found.repo_digests),
        size_bytes: bytes(Some(found.size)),
        ..ImageInfo::default()
    }
}

fn names(tags: Vec<String>, digests: Vec<String>) -> Vec<String> {
    tags.into_iter()
        .chain(digests)
        .filter(|name| !name.contains("<none>"))
        .collect()
}

fn bytes(size: Option<i64>) -> u64 {
    size.and_then(|size| u64::try_from(size).ok()).unwrap_or(0)
}

/// Name, and tag or digest. Without a tag, the engine would pull every tag.
fn split(image: &str) -> (&str, &str) {
    if let Some((name, digest)) = image.split_once('@') {
        return (name, digest);
    }
    let last = image.rfind('/').map_or(0, |at| at + 1);
    match image[last..].find(':') {
        Some(at) => (&image[..last + at], &image[last + at + 1..]),
        None => (image, "latest"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_identity_token_is_no_password() {
        let sent = |username: &str| {
            let user = skep_image_registry::Credentials {
                username: username.to_owned(),
                password: "secret".to_owned(),
            };
            let sent = for_engine(&Credentials::new(&"registry.internal/web".parse().unwrap(), user));
            (sent.username, sent.password, sent.identitytoken)
        };
        let secret = || Some("secret".to_owned());
        assert_eq!(sent("<token>"), (None, None, secret()));
        assert_eq!(sent("deployer"), (Some("deployer".to_owned()), secret(), None));
    }
}
