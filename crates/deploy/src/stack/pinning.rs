//! Pins the images of a stack's workloads, so that only a deployment changes what a tag means for them.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use anyhow::Context as _;
use futures::{StreamExt, TryStreamExt, stream};
use serde_json::{Value, json};
use skep_api::{
    Container, DOCKER_CONFIG_JSON_SECRET, ImagePullPolicy,
    stack::{IMAGE_PINS, ImagePin},
};
use skep_client::{Context, errors, live};
use skep_proto::ImageLookup;

use super::{
    DeployOptions, Services, Survey,
    images::is_build_tag,
    inventory::Item,
    status::Service,
    tags::{Tags, running_ids, successor},
};

/// The most images that are looked up or pulled at once.
pub(super) const CONCURRENCY: usize = 4;

/// The pull policy of a deployment: `--pull`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Pull {
    /// As the `pull_policy` of each service says.
    #[default]
    Policy,
    /// All; the deployment fails if a pull does.
    Always,
    /// Those that the nodes lack.
    Missing,
    /// None; the deployment fails if an image is missing.
    Never,
}

/// Gives the workloads among a stack's objects the images that their tags mean now. A tag that cannot be resolved keeps its
/// pin, or else is left to the nodes with a warning.
///
/// # Errors
/// As [`Pull`] says, or if the server refuses.
pub async fn pin_images(
    ctx: &Context,
    stack: &str,
    survey: &Survey,
    objects: &mut [Value],
    pull: Pull,
    options: DeployOptions,
) -> anyhow::Result<()> {
    let deployed = Services::read_any(ctx, stack).await?;
    let secrets = objects
        .iter()
        .filter(|object| object["type"] == DOCKER_CONFIG_JSON_SECRET);
    let tags = Tags {
        deployed: &deployed,
        local_node: survey.site.node.clone(),
        secrets: secrets
            .filter_map(|secret| live::typed(secret.clone()).ok())
            .map(Arc::new)
            .collect(),
    };
    let pinning = Pinning {
        tags,
        survey,
        pull,
        options,
    };
    let mut workloads = Vec::new();
    for object in objects
        .iter_mut()
        .filter(|object| object["spec"]["template"].is_object())
    {
        let item = Item::new(object.clone())?;
        if !survey.scope.leaves(&item) && survey.earlier.iter().all(|old| old.id != item.id) {
            workloads.push((item, object));
        }
    }
    let containers = workloads.iter().flat_map(|(item, _)| item.containers());
    let meanings = pinning.resolve_all(&Vec::from_iter(containers)).await?;
    for (item, object) in workloads {
        pinning.annotate(&item, object, &meanings)?;
    }
    Ok(())
}

struct Pinning<'a> {
    tags: Tags<'a>,
    survey: &'a Survey,
    pull: Pull,
    options: DeployOptions,
}

/// The answers of the nodes for one tag.
#[derive(Default)]
struct Meanings {
    pins: Vec<ImagePin>,
    is_pulled: bool,
}

impl Pinning<'_> {
    async fn resolve_all(&self, containers: &[&Container]) -> anyhow::Result<BTreeMap<String, Meanings>> {
        let images = containers.iter().map(|container| container.image.clone());
        let tags = BTreeSet::from_iter(images.filter(|image| !image.contains('@')));
        let resolved = stream::iter(tags).map(|tag| async move {
            let users = Vec::from_iter(containers.iter().copied().filter(|user| user.image == tag));
            let meanings = match self.resolve(&tag, &users).await {
                Err(error)
                    if matches!(self.pull, Pull::Policy | Pull::Missing)
                        && !self.causes_outage(&tag, &users).await =>
                {
                    self.warn(&tag, &users, &error);
                    Meanings::default()
                }
                result => result.with_context(|| format!("nothing was deployed: image {tag}"))?,
            };
            anyhow::Ok((tag, meanings))
        });
        resolved.buffered(CONCURRENCY).try_collect().await
    }

    async fn resolve(&self, tag: &str, users: &[&Container]) -> anyhow::Result<Meanings> {
        let mut pins = self.tags.look_up(tag, ImageLookup::Present).await?;
        if is_build_tag(tag) && pins.iter().any(|pin| pin.node.is_empty()) {
            return Ok(Meanings::default());
        }
        let has = |policy| users.iter().any(|user| user.image_pull_policy == Some(policy));
        let is_missing = pins.is_empty()
            && users
                .iter()
                .any(|user| self.former_pin(user).is_none() || self.is_recreated(user));
        let pulls = match self.pull {
            Pull::Never if is_missing => anyhow::bail!("the node lacks it: leave out `--pull never`"),
            Pull::Never => false,
            _ if has(ImagePullPolicy::Never) => false,
            Pull::Always => true,
            Pull::Missing => is_missing,
            Pull::Policy => is_missing || has(ImagePullPolicy::Always),
        };
        let is_pulled = pulls && !self.options.dry_run;
        if is_pulled {
            self.report(&format!("pulling image {tag}"))?;
            pins = self.tags.look_up(tag, ImageLookup::Pull).await?;
        } else if pulls && !is_missing {
            self.report(&format!("image {tag} pulled: its services restart if it differs"))?;
        }
        Ok(Meanings { pins, is_pulled })
    }

    /// True if a service that runs would be stopped for an image that cannot be had.
    async fn causes_outage(&self, tag: &str, users: &[&Container]) -> bool {
        let survey = self.survey;
        let adopts = self.options.adopt && survey.running().iter().any(|former| former.image_id.is_some());
        let services = users
            .iter()
            .filter_map(|user| self.tags.deployed.find(&user.name));
        let replaced = Vec::from_iter(services.filter(|service| service.image() != tag));
        let replaces = survey.scope.is_compose && !replaced.is_empty();
        if !adopts && !replaces {
            return false;
        }
        let present = self.tags.look_up(tag, ImageLookup::Present).await;
        present.is_ok_and(|pins| pins.is_empty())
            && (adopts
                || survey.site.surroundings.has_one_node
                || !self.tags.is_available_elsewhere(tag, &replaced).await)
    }

    /// The image that a service has had so far, under skep or under Compose.
    fn former_image(&self, container: &Container) -> Option<ImagePin> {
        self.former_pin(container).or_else(|| {
            let former = self
                .survey
                .running()
                .into_iter()
                .find(|former| former.service == container.name)?;
            Some(ImagePin {
                id: former.image_id.clone()?,
                ..ImagePin::default()
            })
        })
    }

    fn warn(&self, tag: &str, users: &[&Container], error: &anyhow::Error) {
        let effect = if users.iter().all(|user| self.former_pin(user).is_some()) {
            "stays as it was deployed"
        } else {
            "is not pinned before the next deployment"
        };
        self.tags
            .deployed
            .ctx
            .warn(format_args!("image {tag} {effect}: {}", errors::message(error)));
    }

    fn annotate(
        &self,
        item: &Item,
        object: &mut Value,
        meanings: &BTreeMap<String, Meanings>,
    ) -> anyhow::Result<()> {
        let mut pins = BTreeMap::new();
        let mut keeps_pods = true;
        for (index, container) in item.containers().iter().enumerate() {
            let Some(pin) = meanings
                .get(&container.image)
                .and_then(|found| self.choose(container, found))
            else {
                continue;
            };
            if container.image_pull_policy == Some(ImagePullPolicy::Always) {
                object["spec"]["template"]["spec"]["containers"][index]["imagePullPolicy"] =
                    "IfNotPresent".into();
            }
            if let Some(old) = self
                .former_image(container)
                .filter(|old| !old.is_same_image(&pin))
            {
                let change = format!("from {} to {}", old.short_id(), pin.short_id());
                self.report(&format!(
                    "image {} of {} moves {change}",
                    pin.image, container.name
                ))?;
            }
            keeps_pods &= self
                .former(container)
                .is_some_and(|service| runs_already(service, &pin));
            pins.insert(&container.name, pin);
        }
        if !pins.is_empty() {
            let holder = if keeps_pods {
                &mut *object
            } else {
                &mut object["spec"]["template"]
            };
            holder["metadata"]["annotations"][IMAGE_PINS] = json!(pins).to_string().into();
        }
        move_policy_digests(self.tags.deployed, object)
    }

    fn choose(&self, container: &Container, meanings: &Meanings) -> Option<ImagePin> {
        let first = meanings.pins.first();
        let Some(old) = self.former_pin(container) else {
            return first.cloned();
        };
        let new = if meanings.is_pulled {
            first.filter(|new| !new.is_same_image(&old))
        } else {
            successor(&old, &meanings.pins)
        };
        Some(
            new.or(first.filter(|_| self.is_recreated(container)))
                .cloned()
                .unwrap_or(old),
        )
    }

    fn former(&self, container: &Container) -> Option<&Service> {
        self.tags
            .deployed
            .find(&container.name)
            .filter(|service| service.image() == container.image)
    }

    fn former_pin(&self, container: &Container) -> Option<ImagePin> {
        self.former(container)?.pin()
    }

    fn is_recreated(&self, container: &Container) -> bool {
        self.survey.scope.recreated.contains(&container.name)
    }

    fn report(&self, line: &str) -> anyhow::Result<()> {
        self.options.report(self.tags.deployed.ctx, line)
    }
}

/// True if the service was deployed without pins in its template, and its pods have this image. A pin there would restart them.
fn runs_already(service: &Service, pin: &ImagePin) -> bool {
    service.workload.template_pins().is_none()
        && match service.pin() {
            Some(old) => old == *pin,
            // Nodes may have different ids for one image.
            None => running_ids(service).next().is_none() || running_ids(service).any(|id| id == pin.id),
        }
}

/// An image policy keeps the digest that it has added to a tag, until a write states another.
pub(super) fn move_policy_digests(deployed: &Services<'_>, object: &mut Value) -> anyhow::Result<()> {
    let workload = Item::new(object.clone())?;
    let pins = workload.pins();
    for (index, container) in workload.containers().iter().enumerate() {
        if let Some(pin) = pins.get(&container.name).filter(|pin| !pin.digest.is_empty())
            && let Some(service) = deployed.find(&container.name)
            && service.container().image.contains('@')
            && service
                .pin()
                .is_some_and(|old| old.image == pin.image && !old.is_same_image(pin))
        {
            object["spec"]["template"]["spec"]["containers"][index]["image"] =
                format!("{}@{}", pin.image, pin.digest).into();
        }
    }
    Ok(())
}

/// Makes sure that the images of a recorded release can still be had, before its workloads replace pods that run.
pub(super) async fn restore_images(
    ctx: &Context,
    stack: &str,
    objects: &mut [Value],
    dry_run: bool,
) -> anyhow::Result<()> {
    let deployed = Services::read_any(ctx, stack).await?;
    let tags = Tags {
        deployed: &deployed,
        local_node: None,
        secrets: Vec::new(),
    };
    for object in objects
        .iter_mut()
        .filter(|object| object["spec"]["template"].is_object())
    {
        let workload = Item::new(object.clone())?;
        let pins = workload.pins();
        for Container { name, image, .. } in workload.containers() {
            match (pins.get(name), deployed.find(name).and_then(Service::pin)) {
                (Some(pin), Some(present)) if pin.is_same_image(&present) => {}
                (Some(pin), _) => obtain(&tags, pin, dry_run).await.with_context(|| {
                    format!("nothing was changed: service {name} needs the image {} that {image} meant in this release", pin.short_id())
                })?,
                (None, Some(present)) if present.image == *image => ctx.warn(format_args!(
                    "this release has pinned no image for {name}: it gets what {image} means now"
                )),
                (None, _) => {}
            }
        }
        move_policy_digests(&deployed, object)?;
    }
    Ok(())
}

/// Makes sure that a node has the pinned images of a stack, or others with their tags, before the stack stops for a move.
pub(super) async fn provide_on(deployed: &Services<'_>, node: &str, dry_run: bool) -> anyhow::Result<()> {
    let tags = Tags {
        deployed,
        local_node: None,
        secrets: Vec::new(),
    };
    for service in &deployed.all {
        let image = service.image();
        let by_digest = service.pin().and_then(|pin| pin.reference());
        let name = by_digest.map_or_else(|| image.clone(), |reference| reference.familiar());
        let mut has = false;
        for name in [&name, &image] {
            has = has || tags.query(name, ImageLookup::Present, node).await?.is_some();
        }
        let advice = format!("run `skep image push {image}` where the image is");
        if !has && dry_run {
            deployed.ctx.note(format_args!(
                "node {node} has to pull {image}; if no registry has it, {advice}"
            ));
        } else if !has {
            let pulled = tags.query(&name, ImageLookup::Pull, node).await;
            pulled.with_context(|| {
                format!("nothing was changed, as node {node} cannot get the image {image}: {advice}")
            })?;
        }
    }
    Ok(())
}

async fn obtain(tags: &Tags<'_>, pin: &ImagePin, dry_run: bool) -> anyhow::Result<()> {
    let by_digest = pin.reference().map(|reference| reference.familiar());
    for name in [&pin.id]
        .into_iter()
        .chain(&by_digest)
        .filter(|name| !name.is_empty())
    {
        // A node that does not answer is no reason to refuse a rollback.
        if !matches!(tags.query(name, ImageLookup::Present, &pin.node).await, Ok(None)) {
            return Ok(());
        }
    }
    let name = by_digest.with_context(|| {
        format!(
            "it is from no registry, and has been removed: load it on node {} again, or deploy another image",
            pin.node
        )
    })?;
    if !dry_run {
        let pulled = tags.query(&name, ImageLookup::Pull, &pin.node).await;
        pulled.context("it has been removed, and cannot be pulled: deploy another image")?;
    }
    Ok(())
}
