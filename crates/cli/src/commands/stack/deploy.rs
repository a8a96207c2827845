//! `skep stack deploy`: converts Compose files and applies their objects.

use std::path::PathBuf;

use clap::{ArgAction, Args};
use skep_api::duration;
use skep_client::{Context, text::read_text};
use skep_deploy::{
    app::{self, Origin},
    stack::{self, Building, DeployOptions, Survey},
};
use skep_deploy_compose::{Options, Site};

use super::{FileArgs, registry_auth, stack_name, upload};
use crate::args::{wait::WaitArgs, write::DryRunArgs};

const DEFAULT_TIMEOUT: &str = "15m";

/// Arguments of `skep stack deploy`.
#[derive(Args, Debug)]
#[command(mut_arg("dry_run", |arg| arg.help("Print what would be created, changed, restarted or deleted, and change nothing")))]
#[command(mut_arg("wait", |arg| arg.help("Wait until all services are healthy [default: false]")))]
#[command(mut_arg("timeout", |arg| arg.default_value(DEFAULT_TIMEOUT).help("With --wait: how long to wait; 0 for no limit")))]
pub(super) struct DeployArgs {
    /// Name of the stack and its namespace [default: the file's `name`, or its directory]
    #[arg(value_name = "STACK", value_parser = stack_name)]
    pub(super) stack: Option<String>,
    #[command(flatten)]
    files: FileArgs,
    /// Return at once; --detach=false is the same as --wait
    #[arg(short, long, num_args = 0..=1, require_equals = true, default_value_t = true, default_missing_value = "true", action = ArgAction::Set)]
    detach: bool,
    #[command(flatten)]
    wait: WaitArgs,
    /// Remove services that the files no longer have; their volumes stay
    #[arg(long)]
    prune: bool,
    /// A file of this site's variables, over those of .env; it is remembered for later deployments
    #[arg(long, value_name = "FILE")]
    values: Option<PathBuf>,
    /// Forget the site's variables
    #[arg(long, conflicts_with = "values")]
    reset_values: bool,
    /// Wait until all services are healthy, and otherwise roll back to the deployed release
    #[arg(long)]
    rollback_on_failure: bool,
    /// Stop the project's containers of Compose, or the services of the Swarm stack, and adopt their data
    #[arg(long)]
    adopt: bool,
    /// Deploy although the same service of another stack writes to the same path
    #[arg(long)]
    share_paths: bool,
    /// Replace the pods that skep 0.4 or an earlier one has deployed, even if their services are unchanged
    #[arg(long)]
    renew: bool,
    /// From a machine that is no node: copy the directories that services write to into volumes on a node, once
    #[arg(long, value_name = "NODE", num_args = 0..=1, require_equals = true, default_missing_value = "")]
    copy_files: Option<String>,
    /// Build the images of services with `build`, also those that exist
    #[arg(long)]
    build: bool,
    /// Build no images, not even missing ones
    #[arg(long, conflicts_with = "build")]
    no_build: bool,
    #[command(flatten)]
    dry_run: DryRunArgs,
    /// Print only warnings and errors
    #[arg(short, long)]
    quiet: bool,
    /// always: pull images at each start of a container; otherwise only if the node lacks them
    #[arg(long, value_name = "WHEN", value_parser = ["always", "changed", "never"], default_value = "changed")]
    resolve_image: String,
    /// Give the nodes your `docker login` for the registries of the stack's images
    #[arg(long)]
    with_registry_auth: bool,
}

pub(super) async fn run(args: &DeployArgs, ctx: &Context) -> anyhow::Result<()> {
    let unloaded = args
        .files
        .project
        .read(&args.files.files, args.stack.as_deref())?;
    let variables = match &args.values {
        Some(file) => read_text(file)?,
        None if args.reset_values => String::new(),
        None => {
            match app::site_variables(ctx, &args.stack.clone().unwrap_or_else(|| unloaded.name())).await {
                // The faults of the files come first: they need no cluster.
                Err(error) => return unloaded.load("").and(Err(error)),
                Ok(variables) => variables,
            }
        }
    };
    let loaded = unloaded.load(&variables)?;
    let mut options = Options {
        name: args.stack.clone().unwrap_or_else(|| loaded.default_name()),
        always_pull: args.resolve_image == "always",
        registry_auth: if args.with_registry_auth {
            registry_auth::read(loaded.project.images())?
        } else {
            None
        },
        ..Options::default()
    };
    let name = stack_name(&options.name)
        .map_err(|problem| anyhow::anyhow!("the stack's name `{}` {problem}", options.name))?;
    let mut survey = Survey::of(ctx, &name, &loaded.project, args.copy_files.as_deref()).await?;
    options.site.clone_from(&survey.site);
    let how = DeployOptions {
        prune: args.prune,
        adopt: args.adopt,
        shares_paths: args.share_paths,
        quiet: args.quiet,
        dry_run: args.dry_run.is_on(),
        building: match (args.build, args.no_build) {
            (true, _) => Building::Always,
            (_, true) => Building::Never,
            _ => Building::Missing,
        },
        wait: (args.wait.is_on_or(!args.detach) || args.rollback_on_failure)
            .then_some(args.wait.timeout.duration()),
        roll_back: args.rollback_on_failure,
    };
    if how.wait.is_none() && duration::parse(DEFAULT_TIMEOUT).ok() != Some(args.wait.timeout.duration()) {
        ctx.warn("--timeout has no effect, as the command does not wait: add --wait");
    }
    let builds = loaded.project.builds();
    if !builds.is_empty() {
        if loaded.convert_silently(&options).is_none() {
            // Prints the errors, before anything is built.
            loaded.convert(&options)?;
        }
        options.images = stack::provide_images(ctx, &builds, how).await?;
    }
    let mut plain = Options {
        site: Site::default(),
        ..options.clone()
    };
    plain.images.retain(|_, _| args.build);
    survey.keep_unchanged(ctx, || (!args.renew).then(|| loaded.convert_silently(&plain))?);
    options.site.clone_from(&survey.site);
    let converted = loaded.convert(&options)?;
    let upload = async |files: &_| upload::run(ctx, &name, loaded.project.directory(), files).await;
    stack::deploy(
        ctx,
        &name,
        (&survey, converted),
        (Origin::stack(&name), variables),
        how,
        upload,
    )
    .await
}
