//! Chooses the images of a bundle, and adds them.

use std::{collections::BTreeMap, path::PathBuf};

use anyhow::{Context as _, anyhow, ensure};
use clap::Args;
use futures::{StreamExt, stream};
use serde_json::Value;
use skep_api::Kind;
use skep_client::{Context, Reporter, metered, reads::Listing};
use skep_deploy_bundle::{Builder, Bundle, Layers, ToolFile};
use skep_image_registry::{
    Archive, Auth, CopyOptions, Error, NamedImages, Platform, Progress, Reference, Remote,
};

use super::origins::{Found, Origin, REGISTRY, find, of_engine};
use crate::{failures::Failures, output::Terminal};

const PARALLEL_LOOKUPS: usize = 8;

#[derive(Args, Debug)]
pub(super) struct ImagesArgs {
    /// A further image; can be repeated
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    pub(super) image: Vec<Reference>,
    /// Add the images of the pods in this namespace of the current cluster, such as those that operators start
    #[arg(long, value_name = "NAMESPACE", value_delimiter = ',')]
    images_of: Vec<String>,
    /// Leave out an image that the manifests name; can be repeated
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    pub(super) exclude_image: Vec<Reference>,
    /// Look for images in this OCI layout or file of `docker save` first; can be repeated
    #[arg(long, value_name = "PATH")]
    pub(super) archive: Vec<PathBuf>,
    /// Take images from their registries, with their signatures, even if the local engine has them
    #[arg(long)]
    pub(super) pull: bool,
    /// Allow registries without TLS
    #[arg(long)]
    pub(super) insecure: bool,
    /// Such as linux/arm64; can be repeated [default: those of the skep programs]
    #[arg(long, value_name = "PLATFORM", value_delimiter = ',')]
    pub(super) platform: Vec<Platform>,
}

/// A guessed name may turn out to be no image.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Certainty {
    Guessed,
    Required,
}

impl ImagesArgs {
    /// Finds all images, and reports every missing one.
    pub(super) async fn resolve(
        &self,
        documents: impl Iterator<Item = &Value>,
        programs: &[ToolFile],
        base: Option<&Bundle>,
        ctx: &Context,
    ) -> anyhow::Result<Vec<Found>> {
        let wanted = self.names(documents, ctx).await?;
        let origins = self.origins(wanted.keys(), base).await?;
        let options = CopyOptions {
            platforms: self.platforms(programs),
            signatures: true,
        };
        let lookups = stream::iter(wanted.keys()).map(|name| find(name, &origins, &options));
        let results: Vec<_> = lookups.buffered(PARALLEL_LOOKUPS).collect().await;
        let mut found = Vec::new();
        let mut failures = Failures::default();
        for ((name, certainty), result) in wanted.iter().zip(results) {
            match (result, certainty) {
                (Ok(image), _) => found.push(image),
                (Err(error), Certainty::Guessed) => eprintln!(
                    "Warning: {} looks like an image, but is left out: {error}",
                    name.familiar()
                ),
                (Err(error), Certainty::Required) => {
                    failures.add(&anyhow!("image {}: {error}", name.familiar()));
                }
            }
        }
        ensure!(
            !failures.any(),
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
    ) -> anyhow::Result<Vec<Origin>> {
        let mut origins = Vec::new();
        for path in &self.archive {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            origins.push(Origin::new(&name, Archive::open(path).await?, Layers::Compress));
        }
        if !self.pull {
            origins.extend(of_engine(names, base).await?);
        }
        origins.push(Origin::new(
            REGISTRY,
            Remote::new(Auth::Machine).insecure(self.insecure),
            Layers::Keep,
        ));
        Ok(origins)
    }
}

pub(super) async fn add(images: Vec<Found>, builder: &mut Builder) -> anyhow::Result<()> {
    let count = images.len();
    for (
        number,
        Found {
            origin,
            plan,
            missing_platforms,
        },
    ) in (1..).zip(images)
    {
        let name = plan.image.familiar();
        let progress = Progress::default();
        eprintln!("Adding {name} ({number} of {count})");
        if !missing_platforms.is_empty() {
            eprintln!(
                "Warning: {name} from the {} is not built for {}",
                origin.name,
                missing_platforms.join(" or ")
            );
        }
        let adding = builder.add_image(&*origin.source, plan, &origin.name, origin.layers, &progress);
        let added = metered(
            Terminal.meter(&name),
            || (progress.done(), progress.total()),
            adding,
        )
        .await;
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
