//! `skep bundle create`: checks all input first, then fetches and packs it.

mod charts;
mod definition;
mod export;
mod images;
mod objects;
mod origins;

use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use clap::Args;
use serde_json::Value;
use skep_api::{Quantity, Time};
use skep_client::Context;
use skep_deploy::chart::helm::Helm;
use skep_deploy_bundle::{Builder, Bundle, MANIFESTS, PART_BYTES_FAT32, Release, Tool, ToolFile, Trust};
use skep_image_registry::Platform;

use self::{charts::ChartsArgs, images::ImagesArgs};
use super::{inspect, keys};
use crate::{commands::stack::ProjectArgs, manifests::FileArgs, output};

#[derive(Args, Debug)]
pub(super) struct CreateArgs {
    /// The file to write
    #[arg(short, long, value_name = "FILE", required_unless_present = "definition")]
    output: Option<PathBuf>,
    /// A YAML file with the settings of these flags, which add to it
    #[arg(long, value_name = "FILE")]
    definition: Option<PathBuf>,
    /// Write FILE.001, FILE.002 and so on if it is larger than this: fat32, dvd, cd, or a size such as 2G
    #[arg(long, value_name = "SIZE", value_parser = part_size)]
    split: Option<u64>,
    #[command(flatten)]
    files: FileArgs,
    /// A Compose file, whose stack is named by --namespace or as by Compose; can be repeated
    #[arg(long, value_name = "FILE")]
    compose: Vec<PathBuf>,
    #[command(flatten)]
    project: ProjectArgs,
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
    /// The private key to sign with [default: bundle.key beside the config, created at first use]
    #[arg(long, value_name = "FILE")]
    key: Option<PathBuf>,
}

pub(super) async fn run(mut args: CreateArgs, ctx: &Context) -> anyhow::Result<()> {
    if let Some(path) = args.definition.clone() {
        definition::merge(&path, &mut args)?;
    }
    let output = args
        .output
        .as_deref()
        .context("name the file to write with --output, or as `output` in the definition")?;
    args.check_output(output)?;
    args.charts.check()?;
    let base = args
        .since
        .as_ref()
        .map(|path| Bundle::open(path, Trust::Anyone))
        .transpose()?;
    let objects = [
        objects::read(&args.files, ctx)?,
        objects::convert(&args.compose, &args.project, ctx)?,
    ]
    .concat();
    objects::warn_of_secrets(&objects);
    let helm = args.rendering_helm(ctx)?;
    let releases = match &helm {
        Some(helm) => args.charts.render(helm, args.images.insecure, ctx).await?,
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

    // With milliseconds: sites order bundles by it, and a script makes several in a second.
    let created = Time::from(jiff::Timestamp::now()).to_string();
    let mut builder = Builder::new(output, created, skep, base).await?;
    args.split
        .into_iter()
        .for_each(|part_bytes| builder.split(part_bytes));
    builder.add_file(MANIFESTS, Value::from(objects).to_string())?;
    releases
        .into_iter()
        .try_for_each(|release| release.add_to(&mut builder))?;
    images::add(images, &mut builder).await?;
    eprintln!("Packing {}", output.display());
    for tools in [&programs, &helms, &args.engine] {
        builder.add_tools(tools).await?;
    }
    builder.finish(&key).await?;
    let bundle = Bundle::open(output, Trust::Anyone)?;
    let parts = args
        .split
        .map_or(1, |part_bytes| bundle.size().div_ceil(part_bytes));
    let parts = if parts > 1 {
        format!(" in {parts} parts")
    } else {
        String::new()
    };
    let summary = inspect::summary(&bundle)?;
    let size = output::size(bundle.size());
    output::write(&format!("{summary}\nWrote {}: {size}{parts}\n", output.display()))
}

fn part_size(text: &str) -> Result<u64, &'static str> {
    let bytes = match &*text.to_lowercase() {
        "fat32" => Some(PART_BYTES_FAT32),
        // ISO 9660 holds no file of 4 GiB either.
        "dvd" => Some(4_290_000_000),
        "cd" => Some(700_000_000),
        _ => text
            .parse::<Quantity>()
            .ok()
            .and_then(|size| size.units().try_into().ok()),
    };
    bytes
        .filter(|bytes| *bytes >= 1_000_000)
        .ok_or("must be fat32, dvd, cd, or a size of at least 1M, such as 2G or 500Mi")
}

impl CreateArgs {
    fn check_output(&self, path: &Path) -> anyhow::Result<()> {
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
}
