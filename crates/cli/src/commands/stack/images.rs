//! `skep stack images`, `pull` and `build`. None of them restarts a service.

use std::{collections::BTreeSet, process::ExitCode};

use clap::Args;
use serde_json::json;
use skep_client::Context;
use skep_deploy::{
    app,
    stack::{self, Building, DeployOptions, Services, status::Service},
};

use super::{
    list::FormatArgs,
    selection::{Request, Selection},
    target::{Locator, Names, Target},
};
use crate::failures::Failures;

/// Arguments of `skep stack images`.
#[derive(Args, Debug)]
#[command(mut_arg("quiet", |arg| arg.help("Print only the ids")))]
pub(super) struct ImagesArgs {
    #[command(flatten)]
    names: Names,
    #[command(flatten)]
    format: FormatArgs,
}

/// Arguments of `skep stack pull`.
#[derive(Args, Debug)]
pub(super) struct PullArgs {
    #[command(flatten)]
    names: Names,
    /// Only warn of images that cannot be pulled
    #[arg(long)]
    ignore_pull_failures: bool,
    /// Print only warnings and errors
    #[arg(short, long)]
    quiet: bool,
}

/// Arguments of `skep stack build`.
#[derive(Args, Debug)]
pub(super) struct BuildArgs {
    #[command(flatten)]
    names: Names,
    /// A build argument, over those of the file; repeatable
    #[arg(long, value_name = "NAME[=VALUE]")]
    build_arg: Vec<String>,
    /// Use no cached layers
    #[arg(long)]
    no_cache: bool,
    /// Pull the base images first
    #[arg(long)]
    pull: bool,
    /// Print only warnings and errors
    #[arg(short, long)]
    quiet: bool,
}

pub(super) async fn list(args: &ImagesArgs, at: &Locator, ctx: &Context) -> anyhow::Result<()> {
    let target = at.find(ctx, &args.names.words).await?;
    let stack = Services::read(ctx, &target.stack).await?;
    let mut images = stack.images(&target.rest).await?;
    let mut seen = BTreeSet::from([String::new()]);
    images.retain(|image| !args.format.quiet || seen.insert(image.id.clone()));
    let rows = images.into_iter().map(|image| {
        let entry = json!(image);
        (
            [
                image.id,
                image.service,
                image.image,
                image.newer.unwrap_or_default(),
            ],
            entry,
        )
    });
    args.format.print(["id", "service", "image", "newer"], rows)
}

/// In the project's directory, the images of the files; otherwise those that are deployed.
pub(super) async fn pull(args: &PullArgs, at: &Locator, ctx: &Context) -> anyhow::Result<ExitCode> {
    let target = at.find(ctx, &args.names.words).await?;
    let (stack, images) = if at.has_files_of(&target.stack) {
        let Selection { loaded, chosen, .. } = select(at, ctx, &target).await?;
        let pulled = chosen.iter().filter(|key| loaded.project.is_pulled(key));
        let images = BTreeSet::from_iter(pulled.map(|key| loaded.project.image(key)));
        (Services::read_any(ctx, &target.stack).await?, images)
    } else {
        let stack = Services::read(ctx, &target.stack).await?;
        let pulled = stack
            .named(&target.rest)?
            .into_iter()
            .filter(|service| service.may_pull());
        let images = BTreeSet::from_iter(pulled.map(Service::image));
        (stack, images)
    };
    let mut failures = Failures::default();
    let _spinner = (!args.quiet).then(|| ctx.spinner("pulling"));
    let report = |result: anyhow::Result<String>| match result {
        Ok(_) if args.quiet => {}
        Ok(line) => ctx.note(line),
        Err(error) if args.ignore_pull_failures => ctx.warn(format_args!("{error:#}")),
        Err(error) => failures.add(&error),
    };
    stack.pull(images, report).await?;
    Ok(failures.exit_code())
}

pub(super) async fn build(args: &BuildArgs, at: &Locator, ctx: &Context) -> anyhow::Result<()> {
    let target = at.find(ctx, &args.names.words).await?;
    let Selection { loaded, chosen, .. } = select(at, ctx, &target).await?;
    let mut flags = Vec::from_iter(args.build_arg.iter().map(|pair| format!("--build-arg={pair}")));
    flags.extend(args.no_cache.then(|| "--no-cache".to_owned()));
    flags.extend(args.pull.then(|| "--pull".to_owned()));
    let mut builds = loaded.project.builds();
    builds.retain(|build| build.services.iter().any(|key| chosen.contains(key)));
    for build in &mut builds {
        let end = build
            .arguments
            .iter()
            .position(|word| word == "--")
            .unwrap_or(build.arguments.len());
        build.arguments.splice(end..end, flags.iter().cloned());
    }
    if builds.is_empty() {
        ctx.warn("none of the services has `build`");
    }
    let options = DeployOptions {
        building: Building::Always,
        quiet: args.quiet,
        ..DeployOptions::default()
    };
    stack::provide_images(ctx, &builds, options).await.map(drop)
}

async fn select(at: &Locator, ctx: &Context, target: &Target) -> anyhow::Result<Selection> {
    let mut files = at.read()?;
    if target.is_named {
        if target.stack != files.name() {
            // A misspelt service must not pass for a stack.
            Services::read(ctx, &target.stack).await?;
        }
        files.rename(&target.stack);
    }
    let variables = app::site_variables(ctx, &target.stack).await?;
    Selection::load(
        files,
        &variables,
        Request {
            names: &target.rest,
            with_dependencies: false,
        },
        &[],
    )
}
