//! Chooses the images of a bundle, and adds them.

use std::{collections::BTreeMap, path::PathBuf};

use anyhow::{Context as _, anyhow, ensure};
use futures::{StreamExt, stream};
use serde_json::Value;
use skep_api::Kind;
use skep_client::{Context, errors::describe, metered, reads::Listing};
use skep_deploy_bundle::{Builder, Bundle, Layers, ToolFile};
use skep_image_registry::{
    Archive, Auth, CopyOptions, Error, NamedImages, Platform, Progress, Reference, Remote,
};

use super::origins::{Origin, REGISTRY, ResolvedImage, find, of_engine};

const PARALLEL_LOOKUPS: usize = 8;

/// The images of a bundle besides those that its objects name, and their sources.
#[derive(Clone, Debug)]
pub struct ImageOptions {
    /// Further images.
    pub image: Vec<Reference>,
    /// Namespaces of the current cluster whose pods' images are added.
    pub images_of: Vec<String>,
    /// Images to leave out.
    pub exclude_image: Vec<Reference>,
    /// OCI layouts and files of `docker save`, which are searched first.
    pub archive: Vec<PathBuf>,
    /// Ignores the images of the local engine.
    pub pull: bool,
    /// Allows registries without TLS, also for charts.
    pub insecure: bool,
    /// Empty for the platforms of the skep programs.
    pub platform: Vec<Platform>,
}

/// A guessed name may turn out to be no image.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Certainty {
    Guessed,
    Required,
}

impl ImageOptions {
    /// Finds all images, and reports every missing one.
    pub(super) async fn resolve(
        &self,
        documents: impl Iterator<Item = &Value>,
        programs: &[ToolFile],
        base: Option<&Bundle>,
        ctx: &Context,
    ) -> anyhow::Result<Vec<ResolvedImage>> {
        let wanted = self.names(documents, ctx).await?;
        let origins = self.origins(wanted.keys(), base, ctx).await?;
        let options = CopyOptions {
            platforms: self.platforms(programs),
            signatures: true,
        };
        let lookups = stream::iter(wanted.keys()).map(|name| find(name, &origins, &options));
        let results: Vec<_> = lookups.buffered(PARALLEL_LOOKUPS).collect().await;
        let mut found = Vec::new();
        let mut is_complete = true;
        for ((name, certainty), result) in wanted.iter().zip(results) {
            match (result, certainty) {
                (Ok(image), _) => found.push(image),
                (Err(error), Certainty::Guessed) => ctx.warn(format_args!(
                    "{} looks like an image, but is left out: {error}",
                    name.familiar()
                )),
                (Err(error), Certainty::Required) => {
                    ctx.note(describe(&anyhow!("image {}: {error}", name.familiar())));
                    is_complete = false;
                }
            }
        }
        ensure!(
            is_complete,
            "no bundle was written: build or pull the missing images, or pass --archive or --exclude-image"
        );
        Ok(found)
    }

    async fn names(
        &self,
        documents: impl Iterator<Item = &Value>,
        ctx: &Context,
    ) -> anyhow::Result<BTreeMap<Reference, Certainty>> {
        let mut named = NamedImages::default();
        documents.for_each(|document| named.search(document));
        for namespace in &self.images_of {
            let pods = Listing::new(Kind::Pod, namespace).objects(ctx).await?;
            ensure!(
                !pods.is_empty(),
                "--images-of {namespace}: the namespace has no pods"
            );
            pods.iter().for_each(|pod| named.search(&pod["spec"]));
        }
        let guessed = named.guesses().filter_map(|name| name.parse::<Reference>().ok());
        let mut names: BTreeMap<_, _> = guessed.map(|name| (name.key(), Certainty::Guessed)).collect();
        for name in &named.required {
            let name: Reference = name
                .parse()
                .with_context(|| format!("the manifests name the image {name:?}"))?;
            names.insert(name.key(), Certainty::Required);
        }
        names.extend(self.image.iter().map(|name| (name.key(), Certainty::Required)));
        for name in &self.exclude_image {
            ensure!(
                names.remove(&name.key()).is_some(),
                "--exclude-image {}: nothing names this image",
                name.familiar()
            );
        }
        Ok(names)
    }

    fn platforms(&self, programs: &[ToolFile]) -> Vec<Platform> {
        match (&self.platform[..], programs) {
            ([], []) => vec![Platform::host()],
            ([], _) => programs
                .iter()
                .map(|program| Platform::linux(&program.architecture))
                .collect(),
            (given, _) => given.to_vec(),
        }
    }

    /// Archives, the engine, and the registries, in this order.
    async fn origins(
        &self,
        names: impl Iterator<Item = &Reference>,
        base: Option<&Bundle>,
        ctx: &Context,
    ) -> anyhow::Result<Vec<Origin>> {
        let mut origins = Vec::new();
        for path in &self.archive {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            origins.push(Origin::new(&name, Archive::open(path).await?, Layers::Compress));
        }
        if !self.pull {
            origins.extend(of_engine(names, base, ctx).await?);
        }
        origins.push(Origin::new(
            REGISTRY,
            Remote::new(Auth::Machine).insecure(self.insecure),
            Layers::Keep,
        ));
        Ok(origins)
    }
}

pub(super) async fn add(
    images: Vec<ResolvedImage>,
    builder: &mut Builder,
    ctx: &Context,
) -> anyhow::Result<()> {
    let count = images.len();
    for (
        number,
        ResolvedImage {
            origin,
            plan,
            missing_platforms,
        },
    ) in (1..).zip(images)
    {
        let name = plan.image.familiar();
        let progress = Progress::default();
        ctx.note(format_args!("Adding {name} ({number} of {count})"));
        if !missing_platforms.is_empty() {
            ctx.warn(format_args!(
                "{name} from the {} is not built for {}",
                origin.name,
                missing_platforms.join(" or ")
            ));
        }
        let adding = builder.add_image(&*origin.source, plan, &origin.name, origin.layers, &progress);
        let added = metered(ctx.meter(&name), || (progress.done(), progress.total()), adding).await;
        added.map_err(|error| {
            let remedy = match error {
                Error::Corrupt(_) => origin.remedy_for_damage(),
                _ => "the same command resumes",
            };
            anyhow::Error::new(error).context(format!("cannot add {name} ({remedy})"))
        })?;
    }
    Ok(())
}
