//! The images of a deployed stack: which it runs, which newer ones the nodes have, and how it gets them.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use anyhow::Context as _;
use futures::{StreamExt, stream};
use serde::Serialize;
use serde_json::Value;
use skep_api::stack::{IMAGE_PINS, ImagePin};
use skep_client::Context;
use skep_proto::ImageLookup;
use tokio::time::{Instant, timeout_at};

use super::{
    DeployOptions, Pull, Services, Survey,
    inventory::Item,
    local_node::{is_this_machine, visible_nodes},
    pin_images,
    pinning::CONCURRENCY,
    redeploy,
    status::Service,
    tags::{Tags, running_ids, successor},
};
use crate::app::{self, Origin};

/// A list does not wait longer for the nodes.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(5);

/// The image of a service.
#[derive(Clone, Debug, Serialize)]
pub struct ServiceImage {
    /// The service's name.
    pub service: String,
    /// As the file names it.
    pub image: String,
    /// The short id of the image that is pinned, or else runs; empty if neither.
    pub id: String,
    /// The short id of the image that the next deployment would take; `None` if that is the same, or no node has answered.
    pub newer: Option<String>,
}

impl Services<'_> {
    /// The images of these services, or of all. No registry is asked.
    ///
    /// # Errors
    /// If a name is unknown, or the server refuses.
    pub async fn images(&self, names: &[String]) -> anyhow::Result<Vec<ServiceImage>> {
        let services = self.named(names)?;
        let tags = &self.tags().await?;
        let deadline = Instant::now() + LOOKUP_TIMEOUT;
        let images = services.iter().map(|service| service.image());
        let images = BTreeSet::from_iter(images.filter(|image| !image.contains('@')));
        let lookups = stream::iter(images).map(|image| async move {
            let answer = timeout_at(deadline, tags.look_up(&image, ImageLookup::Deployed)).await;
            (image, answer.ok().and_then(Result::ok).unwrap_or_default())
        });
        let meanings: BTreeMap<String, Vec<ImagePin>> = lookups.buffered(CONCURRENCY).collect().await;
        let image =
            |service: &Service| image_of(service, meanings.get(&service.image()).map_or(&[], Vec::as_slice));
        Ok(services.into_iter().map(image).collect())
    }

    /// Has nodes pull these images, and restarts nothing. `done` gets a line or an error for each.
    ///
    /// # Errors
    /// If the server refuses.
    pub async fn pull(
        &self,
        images: BTreeSet<String>,
        mut done: impl FnMut(anyhow::Result<String>),
    ) -> anyhow::Result<()> {
        let tags = &self.tags().await?;
        let pulls = stream::iter(images).map(|image| async move {
            let meanings = tags.look_up(&image, ImageLookup::Pull).await;
            let meanings = meanings.with_context(|| format!("cannot pull {image}"))?;
            let users = self.all.iter().filter(|service| service.image() == image);
            let behind = users.filter(|service| image_of(service, &meanings).newer.is_some());
            anyhow::Ok(match Vec::from_iter(behind.map(Service::name)).join(", ") {
                names if names.is_empty() => format!("image {image} pulled"),
                names => format!("image {image} pulled: the next deployment updates {names}"),
            })
        });
        let mut pulls = pulls.buffer_unordered(CONCURRENCY);
        while let Some(result) = pulls.next().await {
            done(result);
        }
        Ok(())
    }

    async fn tags(&self) -> anyhow::Result<Tags<'_>> {
        let local = visible_nodes(self.ctx).await?.into_iter().find(is_this_machine);
        Ok(Tags {
            deployed: self,
            local_node: local.map(|node| node.metadata.name),
            secrets: Vec::new(),
        })
    }
}

fn image_of(service: &Service, meanings: &[ImagePin]) -> ServiceImage {
    let running = running_ids(service).next().unwrap_or_default();
    let newer = match service.pin() {
        Some(pin) => successor(&pin, meanings),
        None => meanings
            .first()
            .filter(|new| !running.is_empty() && new.id != running),
    };
    let pin = service.pin().unwrap_or_else(|| ImagePin {
        id: running.to_owned(),
        ..ImagePin::default()
    });
    ServiceImage {
        service: service.name().to_owned(),
        image: service.image(),
        id: pin.short_id().to_owned(),
        newer: newer.map(|new| new.short_id().to_owned()),
    }
}

/// Pulls a stack's images, and deploys its last release with them. That needs no files. An image that cannot be pulled, such as
/// one that was built on a node, gets a warning.
///
/// # Errors
/// If the stack has no release, or as [`super::deploy()`].
pub async fn update_images(ctx: &Context, stack: &str, options: DeployOptions) -> anyhow::Result<()> {
    let content = app::stack_content(ctx, stack).await?;
    let mut content = content
        .with_context(|| format!("stack {stack} has no recorded release: deploy it from its files"))?;
    let deployed = Services::read(ctx, stack).await?;
    if !options.dry_run {
        let warn = |result: anyhow::Result<String>| {
            if let Err(error) = result {
                ctx.warn(skep_client::errors::one_line(&error));
            }
        };
        deployed
            .pull(
                deployed
                    .all
                    .iter()
                    .filter(|service| service.may_pull())
                    .map(Service::image)
                    .collect(),
                warn,
            )
            .await?;
    }
    content.manifests.iter_mut().try_for_each(unpin)?;
    let mut survey = Survey::default();
    survey.site.node = deployed.tags().await?.local_node;
    pin_images(
        ctx,
        stack,
        &survey,
        &mut content.manifests,
        Pull::Missing,
        options,
    )
    .await?;
    let mut origin = Origin::stack(stack);
    origin.source += ", images updated";
    let options = DeployOptions {
        reuse: skep_deploy_plan::Reuse::Repeat,
        ..options
    };
    redeploy(ctx, stack, (origin, content), options).await
}

/// Takes a workload back to its tags.
fn unpin(object: &mut Value) -> anyhow::Result<()> {
    let workload = Item::new(object.clone())?;
    let pins = workload.pins();
    for (index, container) in workload.containers().iter().enumerate() {
        if let Some(pin) = pins.get(&container.name) {
            object["spec"]["template"]["spec"]["containers"][index]["image"] = pin.image.as_str().into();
        }
    }
    for pointer in ["/metadata/annotations", "/spec/template/metadata/annotations"] {
        if let Some(Value::Object(annotations)) = object.pointer_mut(pointer) {
            annotations.remove(IMAGE_PINS);
        }
    }
    Ok(())
}
