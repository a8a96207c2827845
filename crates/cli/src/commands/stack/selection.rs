//! Loads the part of a project that a command needs: the named services whatever their profiles, and those around them.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Context as _;
use skep_api::stack::member_name;
use skep_client::Context;
use skep_deploy::stack::{
    self, DeployOptions, Services,
    project::{Loaded, Unloaded},
};
use skep_deploy_compose::{Options, Outline};

/// A project, and the services of it that a command acts on.
pub(super) struct Selection {
    /// With the deployed services too, since names, networks and volumes depend on them.
    pub loaded: Loaded,
    /// By their names in the files.
    pub chosen: BTreeSet<String>,
    pub outline: Outline,
}

/// The services that a command names; none for all that the profiles enable.
#[derive(Clone, Copy)]
pub(super) struct Request<'a> {
    pub names: &'a [String],
    pub with_dependencies: bool,
}

impl Selection {
    pub(super) fn load(
        files: Unloaded,
        variables: &str,
        request: Request<'_>,
        deployed: &[String],
    ) -> anyhow::Result<Self> {
        let outline = files.outline(variables).unwrap_or_default();
        // Without an outline, this reports the errors.
        if request.names.is_empty() || outline.services().next().is_none() {
            let loaded = files.load(variables)?;
            let chosen = loaded.project.services().map(str::to_owned).collect();
            return Ok(Self {
                loaded,
                chosen,
                outline,
            });
        }
        let mut chosen: BTreeSet<String> = request
            .names
            .iter()
            .map(|name| key_of(&outline, name))
            .collect::<Result<_, _>>()?;
        if request.with_dependencies {
            chosen = outline.with_dependencies(chosen);
        }
        let around = deployed.iter().filter_map(|name| key_of(&outline, name).ok());
        let enabled = outline.with_dependencies(around.chain(chosen.iter().cloned()));
        let loaded = files.load_only(variables, Some(&enabled))?;
        Ok(Self {
            loaded,
            chosen,
            outline,
        })
    }

    /// The containers of the files' other services.
    pub(super) fn others(&self) -> BTreeSet<String> {
        self.outline
            .services()
            .filter(|key| !self.chosen.contains(*key))
            .map(member_name)
            .collect()
    }

    /// Builds the images of the chosen services. Other services with `build` keep those that they run.
    pub(super) async fn build(
        &self,
        ctx: &Context,
        options: &Options,
        how: DeployOptions,
    ) -> anyhow::Result<BTreeMap<String, String>> {
        let builds = self.loaded.project.builds();
        if builds.is_empty() {
            return Ok(BTreeMap::new());
        }
        if self.loaded.convert_silently(options).is_none() {
            // Prints the errors, before anything is built.
            self.loaded.convert(options)?;
        }
        let (chosen, others): (Vec<_>, Vec<_>) = builds
            .into_iter()
            .partition(|build| build.services.iter().any(|key| self.chosen.contains(key)));
        let mut images = stack::provide_images(ctx, &chosen, how).await?;
        let deployed = Services::read_any(ctx, &options.name).await?;
        for build in &others {
            let image = |key: &str| {
                deployed
                    .get(key)
                    .map_or_else(|_| build.image.clone(), stack::status::Service::image)
            };
            images.extend(build.services.iter().map(|key| (key.clone(), image(key))));
        }
        Ok(images)
    }
}

fn key_of(outline: &Outline, name: &str) -> anyhow::Result<String> {
    let found = outline
        .services()
        .find(|key| member_name(key) == member_name(name));
    found.map(str::to_owned).with_context(|| {
        format!(
            "the project has no service {name}: it has {}",
            Vec::from_iter(outline.services()).join(", ")
        )
    })
}
