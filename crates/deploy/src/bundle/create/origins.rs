//! The sources of a bundle's images: archives, the local engine and registries.

use std::{collections::BTreeSet, sync::Arc};

use skep_client::Context;
use skep_deploy_bundle::{Bundle, Layers, platforms_of};
use skep_image_registry::{CopyOptions, Digest, Engine, Error, Plan, Platform, Reference, Source};

use super::export::export;

const ENGINE: &str = "engine";
pub(super) const REGISTRY: &str = "registry";

/// An image whose manifests have been read.
pub(super) struct ResolvedImage {
    pub(super) origin: Origin,
    pub(super) plan: Plan,
    pub(super) missing_platforms: Vec<String>,
}

#[derive(Clone)]
pub(super) struct Origin {
    pub(super) name: String,
    pub(super) source: Arc<dyn Source>,
    pub(super) layers: Layers,
    /// Restricts the source to these names.
    only: Option<Arc<BTreeSet<Reference>>>,
}

impl Origin {
    pub(super) fn new(name: &str, source: impl Source + 'static, layers: Layers) -> Self {
        Self {
            name: name.to_owned(),
            source: Arc::new(source),
            layers,
            only: None,
        }
    }

    pub(super) fn remedy_for_damage(&self) -> &'static str {
        match self.name.as_str() {
            ENGINE => {
                "the engine's copy is damaged: remove it with `docker rmi`, then pull or build it again"
            }
            REGISTRY => "it arrives damaged: try again, or push it to its registry again",
            _ => "its archive is damaged: save or copy that again",
        }
    }

    fn may_have(&self, name: &Reference) -> bool {
        self.only.as_ref().is_none_or(|names| names.contains(name))
    }

    async fn read(&self, name: &Reference, options: &CopyOptions) -> Result<ResolvedImage, Error> {
        let plan = Plan::read(&*self.source, name, options).await?;
        let offered = platforms_of(&*self.source, &plan).await?;
        let is_missing = |wanted: &&Platform| {
            !offered.is_empty() && !offered.iter().any(|offered| wanted.accepts(offered))
        };
        let missing_platforms = options
            .platforms
            .iter()
            .filter(is_missing)
            .map(ToString::to_string)
            .collect();
        Ok(ResolvedImage {
            origin: self.clone(),
            plan,
            missing_platforms,
        })
    }
}

/// From the first origin that has the name: a later one may mean another image by it.
pub(super) async fn find(
    name: &Reference,
    origins: &[Origin],
    options: &CopyOptions,
) -> Result<ResolvedImage, Error> {
    let (registry, local) = origins.split_last().expect("the registry is always an origin");
    for origin in local.iter().filter(|origin| origin.may_have(name)) {
        if let Some(found) = Error::optional(origin.read(name, options).await)? {
            return Ok(found);
        }
    }
    registry.read(name, options).await
}

/// The images that the local engine has, if one is running. An export is slow, so those that have not changed since a
/// delta's base are read from there.
pub(super) async fn of_engine(
    names: impl Iterator<Item = &Reference>,
    base: Option<&Bundle>,
    ctx: &Context,
) -> Result<Vec<Origin>, Error> {
    let engine = Engine::from_env();
    let mut changed = Vec::new();
    let mut unchanged = BTreeSet::new();
    for name in names {
        match (engine.inspect(name).await, base) {
            (Ok(None), _) => {}
            (Ok(Some(image)), Some(base)) if has_export(base, name, image.id).await => {
                unchanged.insert(name.clone());
            }
            (Ok(Some(image)), _) => changed.push((name.clone(), image)),
            (Err(error), _) => {
                ctx.warn(format_args!("local images are not used: {error}"));
                return Ok(Vec::new());
            }
        }
    }
    let mut origins = Vec::from_iter(base.map(|base| Origin {
        only: Some(Arc::new(unchanged)),
        ..Origin::new(ENGINE, base.clone(), Layers::Keep)
    }));
    if !changed.is_empty() {
        ctx.note(format_args!(
            "Exporting {} of the images from the engine",
            changed.len()
        ));
        let _spinner = ctx.spinner("exporting");
        let (files, archives) = export(&engine, changed).await?;
        origins.extend(files.map(|files| Origin::new(ENGINE, files, Layers::Compress)));
        let archives = archives.into_iter();
        origins.extend(archives.map(|archive| Origin::new(ENGINE, archive, Layers::Compress)));
    }
    Ok(origins)
}

/// False for an index, of which the bundle may lack platforms that the engine has.
async fn has_export(bundle: &Bundle, name: &Reference, id: Digest) -> bool {
    let is_exported = bundle
        .contents()
        .images
        .iter()
        .any(|image| image.name == *name && image.origin == ENGINE);
    is_exported
        && bundle.manifest(name).await.is_ok_and(|manifest| {
            manifest
                .config
                .is_some_and(|config| id == config.digest || id == manifest.digest)
        })
}
