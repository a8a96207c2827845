//! Builds a stack's images and copies them into the cluster. Their tags there come from their IDs, so a service rolls exactly
//! when its image changes, and a rollback finds the former image.

use std::{collections::BTreeMap, slice};

use anyhow::{Context as _, bail};
use skep_client::{Context, metered};
use skep_deploy_compose::{Build, BuildPolicy};
use skep_image_registry::{CopyOptions, Engine, Error, Plan, Progress, Reference};
use skep_image_transfer::Cluster;

use super::{DeployOptions, builder::Builder, options::Building};

/// The digits of an ID that make a tag, as `docker images` shows them.
const TAG_DIGITS: usize = 12;

/// Makes the images available to the nodes, and returns them by the names of their services.
///
/// # Errors
/// If a build fails, an image is missing and cannot be built, or the cluster does not take it.
pub async fn provide_images(
    ctx: &Context,
    builds: &[Build],
    options: DeployOptions,
) -> anyhow::Result<BTreeMap<String, String>> {
    let mut images = BTreeMap::new();
    if builds.is_empty() {
        return Ok(images);
    }
    let provider = Provider {
        ctx,
        options,
        cluster: Cluster::new(ctx.connection().await?).with_origin("build"),
        builder: Builder::find().await,
    };
    for build in builds {
        let image = provider.provide(build).await?;
        images.extend(
            build
                .services
                .iter()
                .map(|service| (service.clone(), image.clone())),
        );
    }
    Ok(images)
}

struct Provider<'a> {
    ctx: &'a Context,
    options: DeployOptions,
    cluster: Cluster,
    builder: Option<Builder>,
}

impl Provider<'_> {
    /// The name under which pods run the image.
    async fn provide(&self, build: &Build) -> anyhow::Result<String> {
        let name = &build.image;
        let building = self.options.building;
        let image: Reference = name.parse().with_context(|| format!("cannot build {name}"))?;
        let Some(builder) = &self.builder else {
            if building == Building::Always {
                bail!("--build needs the program docker and its engine: see `docker version`");
            }
            return self.unbuilt(build, &image, "no Docker engine answers here").await;
        };
        let is_forced = building == Building::Always
            || building == Building::Missing && build.policy == BuildPolicy::Always;
        let mut local = builder.inspect(name).await;
        if !is_forced
            && self
                .is_published(builder, build, &image, local.as_ref().map(|it| it.is_built))
                .await
        {
            return Ok(name.clone());
        }
        if is_forced || local.is_none() && building != Building::Never {
            if self.options.dry_run {
                self.print_line(&format!("image {name} built: its services restart if it differs"))?;
                return Ok(local
                    .map_or_else(|| Ok(image.clone()), |local| tagged(&image, &local.id))?
                    .familiar());
            }
            builder.build(build, self.options.quiet).await?;
            local = builder.inspect(name).await;
        }
        let Some(local) = local else {
            return self
                .unbuilt(build, &image, "the local engine does not have it")
                .await;
        };
        let stored = tagged(&image, &local.id)?;
        match self.store(&builder.engine, &image, &stored).await {
            Ok(true) => self.print_line(&format!("image {} stored", stored.familiar()))?,
            Ok(false) => {}
            Err(Error::Denied(why)) if build.is_named && !is_forced => {
                return self.unbuilt(build, &image, &why).await;
            }
            Err(Error::Denied(why)) => bail!(
                "cannot copy {name} into the cluster: {why}: ask for the rights to list and create images.skep.io"
            ),
            Err(error) => return Err(error).with_context(|| format!("cannot copy {name} into the cluster")),
        }
        Ok(stored.familiar())
    }

    /// True if the file names an image that the nodes are to pull. As in Compose, a pull is tried before a build.
    async fn is_published(
        &self,
        builder: &Builder,
        build: &Build,
        image: &Reference,
        is_built: Option<bool>,
    ) -> bool {
        match is_built {
            _ if !build.is_named => false,
            Some(is_built) => !is_built,
            None if self.options.building == Building::Never || self.is_stored(image).await => true,
            None if build.policy != BuildPolicy::AfterPull || self.options.dry_run => false,
            None => builder.pull(&build.image).await,
        }
    }

    /// The image's own name, if the nodes may find something under it.
    async fn unbuilt(&self, build: &Build, image: &Reference, why: &str) -> anyhow::Result<String> {
        let name = &build.image;
        if !build.is_named && !self.is_stored(image).await {
            bail!(
                "the image {name} is missing, and {why}: deploy with --build where Docker runs, or build it there and `skep image push {name}`"
            );
        }
        self.ctx.warn(format_args!(
            "the nodes pull {name}, and `build` is ignored: {why}"
        ));
        Ok(name.clone())
    }

    async fn is_stored(&self, image: &Reference) -> bool {
        self.cluster
            .resolve(image)
            .await
            .is_ok_and(|found| found.entry.is_some())
    }

    /// False if the cluster has the image already.
    async fn store(&self, engine: &Engine, image: &Reference, name: &Reference) -> Result<bool, Error> {
        let is_new = self.cluster.resolve(name).await?.entry.is_none();
        if is_new && !self.options.dry_run {
            let archive = engine.save(slice::from_ref(image)).await?;
            let plan = Plan::read(&archive, image, &CopyOptions::default()).await?;
            let progress = Progress::default();
            let copying = plan.copy(&archive, &self.cluster, name, &progress);
            metered(
                self.ctx.meter(&name.familiar()),
                || (progress.done(), progress.total()),
                copying,
            )
            .await?;
        }
        Ok(is_new)
    }

    fn print_line(&self, line: &str) -> anyhow::Result<()> {
        self.options.report(self.ctx, line)
    }
}

fn tagged(image: &Reference, id: &str) -> anyhow::Result<Reference> {
    Ok(image.with_tag(id.get(..TAG_DIGITS).unwrap_or(id))?)
}

/// True for a name of the form that [`provide_images`] gives. In the cluster's registry, such a tag never moves.
pub(super) fn is_build_tag(image: &str) -> bool {
    image
        .rsplit_once(':')
        .is_some_and(|(_, tag)| tag.len() == TAG_DIGITS && tag.bytes().all(|byte| byte.is_ascii_hexdigit()))
}
