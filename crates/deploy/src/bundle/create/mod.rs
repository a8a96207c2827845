//! Creates a bundle: checks all input first, then fetches and packs it.

mod charts;
mod export;
mod images;
mod manifests;
mod origins;
mod sources;

use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use serde_json::Value;
use skep_api::Time;
use skep_client::Context;
use skep_deploy_bundle::{Builder, Bundle, MANIFESTS, Release, SigningKey, Tool, ToolFile, Trust};
use skep_deploy_render::program;
use skep_image_registry::Platform;

pub use self::{
    charts::{ChartOptions, is_remote_chart},
    images::ImageOptions,
    manifests::check_manifest,
    sources::Sources,
};
use super::Inventory;
use crate::chart::helm::Helm;

/// The contents of a bundle besides its objects, and its file.
#[derive(Clone, Debug)]
pub struct Options {
    /// The file to write.
    pub output: PathBuf,
    /// The largest size of a part, in bytes; `None` for a single file.
    pub split: Option<u64>,
    /// The charts and their values.
    pub charts: ChartOptions,
    /// Further images, and the sources of all.
    pub images: ImageOptions,
    /// The base of a delta, whose layers and programs are left out.
    pub since: Option<PathBuf>,
    /// The skep program of each architecture; empty for the running one.
    pub program: Vec<ToolFile>,
    /// The Helm program of each architecture; empty for the one that renders the charts.
    pub helm: Vec<ToolFile>,
    /// The kustomize program of each architecture, for [`Sources`]; empty for that on `PATH`.
    pub kustomize: Vec<ToolFile>,
    /// As `kustomize`.
    pub sops: Vec<ToolFile>,
    /// Leaves out the programs that are not named.
    pub no_programs: bool,
    /// Docker's packages, for machines without it.
    pub engine: Vec<ToolFile>,
    /// The crun of each architecture.
    pub crun: Vec<ToolFile>,
}

/// Writes one bundle, by options that have been checked.
#[derive(Debug)]
pub struct Packer {
    options: Options,
    base: Option<Bundle>,
}

impl Packer {
    /// Checks the options, and opens the base of a delta.
    ///
    /// # Errors
    /// If the output is no file, values are given without a chart, or the base cannot be read.
    pub fn new(options: Options) -> anyhow::Result<Self> {
        options.check_output()?;
        options.charts.check()?;
        let base = options
            .since
            .as_ref()
            .map(|path| Bundle::open(path, Trust::Anyone))
            .transpose()?;
        Ok(Self { options, base })
    }

    /// The Helm that renders charts on this machine.
    ///
    /// # Errors
    /// If there is none.
    pub fn helm(&self, ctx: &Context) -> anyhow::Result<Helm> {
        self.options.rendering_helm(ctx)
    }

    /// Writes the bundle, and opens it. `signing_key` may create a key, so it is called only once charts and programs are checked.
    ///
    /// # Errors
    /// If a chart, a program, an image or the key is missing, or the file cannot be written.
    pub async fn pack(
        self,
        objects: Vec<Value>,
        sources: Option<Sources>,
        signing_key: impl FnOnce() -> anyhow::Result<SigningKey>,
        ctx: &Context,
    ) -> anyhow::Result<Bundle> {
        let Self { mut options, base } = self;
        if let Some(sources) = &sources {
            options.add_sources(sources)?;
        }
        let output = options.output.as_path();
        manifests::warn_of_secrets(&objects, ctx);
        let helm = (!options.charts.is_empty())
            .then(|| options.rendering_helm(ctx))
            .transpose()?;
        let releases = match &helm {
            Some(helm) => options.charts.render(helm, options.images.insecure, ctx).await?,
            None => Vec::new(),
        };
        let programs = options.or_default(&options.program, Tool::Skep, Some(std::env::current_exe()?))?;
        let skep = Release::of(&programs)?;
        let helms = options.or_default(&options.helm, Tool::Helm, helm.map(|helm| helm.0))?;
        let key = signing_key()?;
        // The objects of the sources include the manifests.
        let documents = sources
            .as_ref()
            .map_or(&objects, |sources| &sources.objects)
            .iter()
            .chain(releases.iter().flat_map(|release| &release.objects));
        let images = options
            .images
            .resolve(documents, &programs, base.as_ref(), ctx)
            .await?;

        // With milliseconds: sites order bundles by it, and a script makes several in a second.
        let created = Time::from(jiff::Timestamp::now()).to_string();
        let mut builder = Builder::new(output, created, skep, base).await?;
        options
            .split
            .into_iter()
            .for_each(|part_bytes| builder.split(part_bytes));
        builder.add_file(MANIFESTS, Value::from(objects).to_string())?;
        if let Some(sources) = &sources {
            builder.add_file(Inventory::FILE, serde_json::to_vec(&sources.inventory)?)?;
            sources.preview.add_to(&mut builder)?;
        }
        releases
            .into_iter()
            .try_for_each(|release| release.add_to(&mut builder))?;
        images::add(images, &mut builder, ctx).await?;
        ctx.note(format_args!("Packing {}", output.display()));
        for tools in [
            &programs,
            &helms,
            &options.kustomize,
            &options.sops,
            &options.engine,
            &options.crun,
        ] {
            builder.add_tools(tools).await?;
        }
        builder.finish(&key).await?;
        Ok(Bundle::open(output, Trust::Anyone)?)
    }
}

impl Options {
    fn check_output(&self) -> anyhow::Result<()> {
        let path = self.output.as_path();
        let shown = path.display();
        let directory = std::path::absolute(path)?.with_file_name("");
        ensure!(
            directory.is_dir(),
            "cannot write {shown}: there is no directory {}",
            directory.display()
        );
        ensure!(
            path.is_file() || !path.exists() && !shown.to_string().ends_with('/'),
            "--output {shown} must name a file, such as shop.bundle"
        );
        // Of a bundle in parts, only the first one has to exist.
        let first = |path: &Path| {
            path.canonicalize()
                .or_else(|_| path.with_added_extension("001").canonicalize())
                .ok()
        };
        let base = self.since.as_deref().and_then(first);
        ensure!(
            base.is_none() || base != first(path),
            "the delta would replace its base {shown}: choose another --output"
        );
        Ok(())
    }

    /// Adds the snapshot as an image, and the programs with which a site renders it.
    fn add_sources(&mut self, sources: &Sources) -> anyhow::Result<()> {
        self.images.archive.insert(0, sources.layout.clone());
        self.images.image.push(sources.snapshot.clone());
        self.helm = self.or_default(&self.helm, Tool::Helm, program::find("helm"))?;
        self.kustomize = self.or_default(&self.kustomize, Tool::Kustomize, program::find("kustomize"))?;
        let sops = program::find("sops").filter(|_| sources.decrypts);
        self.sops = self.or_default(&self.sops, Tool::Sops, sops)?;
        ensure!(
            !sources.decrypts || self.no_programs || !self.sops.is_empty(),
            "the site needs sops: put it on PATH, name it with --sops, or pass --no-programs"
        );
        Ok(())
    }

    fn rendering_helm(&self, ctx: &Context) -> anyhow::Result<Helm> {
        match self
            .helm
            .iter()
            .find(|file| file.architecture == Platform::host().architecture)
        {
            Some(file) => Ok(Helm(std::path::absolute(&file.path)?)),
            None => Helm::find(ctx, None),
        }
    }

    fn or_default(
        &self,
        given: &[ToolFile],
        tool: Tool,
        default: Option<PathBuf>,
    ) -> anyhow::Result<Vec<ToolFile>> {
        let Some(default) = default.filter(|_| given.is_empty() && !self.no_programs) else {
            return Ok(given.to_vec());
        };
        let file = tool.parse(&default.to_string_lossy());
        Ok(vec![file.context(
            "name the programs to bundle with --program, --helm, --kustomize-program and --sops, or pass --no-programs",
        )?])
    }
}
