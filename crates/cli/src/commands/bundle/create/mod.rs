//! `skep bundle create`: reads the flags, the definition and the objects, and has them packed.

mod args;
mod definition;
mod objects;

use anyhow::{Context as _, ensure};
use skep_client::Context;
use skep_deploy::bundle::create::{Options, Packer};

pub(super) use self::args::CreateArgs;
use super::{inspect, keys};
use crate::output;

pub(super) async fn run(mut args: CreateArgs, ctx: &Context) -> anyhow::Result<()> {
    if let Some(path) = args.definition.clone() {
        definition::merge(&path, &mut args)?;
    }
    let output = args
        .output
        .as_deref()
        .context("name the file to write with --output, or as `output` in the definition")?;
    ensure!(
        args.sources
            || args.site_objects.is_empty() && args.kustomize_program.is_empty() && args.sops.is_empty(),
        "--site-objects, --kustomize-program and --sops are for --sources"
    );
    let packer = Packer::new(Options {
        output: output.to_owned(),
        split: args.split,
        charts: args.charts.into(),
        images: args.images.into(),
        since: args.since,
        program: args.program,
        helm: args.helm,
        kustomize: args.kustomize_program,
        sops: args.sops,
        no_programs: args.no_programs,
        engine: args.engine,
        crun: args.crun,
    })?;
    let mut objects = [
        objects::read(&args.files, ctx)?,
        objects::convert(&args.compose, &args.project, ctx)?,
    ]
    .concat();
    let mut sources = None;
    if args.sources {
        let site = objects::of_site(&args.site_objects)?;
        let helm = packer.helm(ctx).ok();
        sources = Some(
            Box::pin(skep_deploy_pull::record_sources(
                &mut objects,
                &site,
                helm.as_ref(),
                ctx,
            ))
            .await?,
        );
    }
    let signing_key = || keys::signing_key(ctx, args.key.as_deref());
    let bundle = packer.pack(objects, sources, signing_key, ctx).await?;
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
