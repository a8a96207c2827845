//! `skep bundle create`: checks all input first, then fetches and packs it.

mod charts;
mod export;
mod images;
mod objects;
mod origins;

use std::path::PathBuf;

use anyhow::{Context as _, ensure};
use clap::Args;
use serde_json::Value;
use skep_api::Time;
use skep_bundle::{Builder, Bundle, MANIFESTS, Release, Tool, ToolFile, Trust};
use skep_client::Context;
use skep_deploy::chart::helm::Helm;
use skep_registry::Platform;

use self::{charts::ChartsArgs, images::ImagesArgs};
use super::{inspect, keys};
use crate::{manifests::FileArgs, output};

#[derive(Args, Debug)]
pub(super) struct CreateArgs {
    /// The file to write
    #[arg(short, long, value_name = "FILE")]
    output: PathBuf,
    #[command(flatten)]
    files: FileArgs,
    #[command(flatten)]
    charts: ChartsArgs,
    #[command(flatten)]
    images: ImagesArgs,
    /// Make a delta: leave out the layers and programs of this bundle, which the cluster has installed
    #[arg(long, value_name = "BUNDLE")]
    since: Option<PathBuf>,
    /// The skep program; once for each architecture [default: this one]
    #[arg(long, value_name = "[ARCH=]FILE", value_parser = |text: &str| Tool::Skep.parse(text))]
    program: Vec<ToolFile>,
    /// The Helm program; once for each architecture [default: that on PATH, if there are charts]
    #[arg(long, value_name = "[ARCH=]FILE", value_parser = |text: &str| Tool::Helm.parse(text))]
    helm: Vec<ToolFile>,
    /// Leave out skep and Helm, unless --program or --helm name them
    #[arg(long)]
    no_programs: bool,
    /// Docker for machines without it: .deb or .rpm packages, or its static .tgz
    #[arg(long, value_name = "[ARCH=]FILE", num_args = 1.., value_parser = |text: &str| Tool::Engine.parse(text))]
    engine: Vec<ToolFile>,
    /// The private key to sign with [default: ~/.skep/bundle.key, created at first use]
    #[arg(long, value_name = "FILE")]
    key: Option<PathBuf>,
}

pub(super) async fn run(args: &CreateArgs, ctx: &Context) -> anyhow::Result<()> {
    args.check_output()?;
    let base = args
        .since
        .as_ref()
        .map(|path| Bundle::open(path, Trust::Anyone))
        .transpose()?;
    let objects = objects::read(&args.files, ctx)?;
    let helm = args.rendering_helm(ctx)?;
    let releases = match &helm {
        Some(helm) => args.charts.render(helm, ctx).await?,
        None => Vec::new(),
    };
    let programs = args.or_default(&args.program, Tool::Skep, Some(std::env::current_exe()?))?;
    let skep = Release::of(&programs)?;
    let helms = args.or_default(&args.helm, Tool::Helm, helm.map(|helm| helm.0))?;
    let key = keys::signing_key(ctx, args.key.as_deref())?;
    let documents = objects
        .iter()
        .chain(releases.iter().flat_map(|release| &release.objects));
    let images = args
        .images
        .resolve(documents, &programs, base.as_ref(), ctx)
        .await?;

    let created = Time::from(jiff::Timestamp::now()).whole_secs().to_string();
    let mut builder = Builder::new(&args.output, created, skep, base).await?;
    builder.add_file(MANIFESTS, Value::from(objects).to_string())?;
    releases
        .into_iter()
        .try_for_each(|release| release.add_to(&mut builder))?;
    images::add(images, &mut builder).await?;
    eprintln!("Packing {}", args.output.display());
    for tools in [&programs, &helms, &args.engine] {
        builder.add_tools(tools).await?;
    }
    builder.finish(&key).await?;
    args.print_result()
}

impl CreateArgs {
    fn check_output(&self) -> anyhow::Result<()> {
        let (path, shown) = (&self.output, self.output.display());
        let folder = std::path::absolute(path)?.with_file_name("");
        ensure!(
            folder.is_dir(),
            "cannot write {shown}: there is no folder {}",
            folder.display()
        );
        ensure!(
            path.is_file() || !path.exists() && !shown.to_string().ends_with('/'),
            "--output {shown} must name a file, such as shop.bundle"
        );
        let base = self.since.as_ref().and_then(|base| base.canonicalize().ok());
        ensure!(
            base.is_none() || base != path.canonicalize().ok(),
            "the delta would replace its base {shown}: choose another --output"
        );
        Ok(())
    }

    /// `None` without charts.
    fn rendering_helm(&self, ctx: &Context) -> anyhow::Result<Option<Helm>> {
        if self.charts.is_empty() {
            return Ok(None);
        }
        match self
            .helm
            .iter()
            .find(|file| file.architecture == Platform::host().architecture)
        {
            Some(file) => Ok(Some(Helm(std::path::absolute(&file.path)?))),
            None => Helm::find(ctx, None).map(Some),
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
            "name the programs to bundle with --program and --helm, or pass --no-programs",
        )?])
    }

    fn print_result(&self) -> anyhow::Result<()> {
        let summary = inspect::summary(&Bundle::open(&self.output, Trust::Anyone)?)?;
        let size = output::size(self.output.metadata()?.len());
        output::write(&format!("{summary}\nWrote {}: {size}\n", self.output.display()))
    }
}
