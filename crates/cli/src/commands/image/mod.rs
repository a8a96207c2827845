//! `skep image`: the cluster's own registry.

mod catalog;
mod find;
mod prefetch;
mod push;
mod report;
mod settings;
mod verify;

use std::process::ExitCode;

use clap::{Args, Subcommand};
use skep_client::Context;
use skep_image_transfer::Cluster;

/// Arguments of `skep image`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  skep image push shop/web:1.4             from this machine's engine, or else from the image's registry
  skep image load images.tar.gz            from `docker save`, or an OCI layout
  skep image ls
  skep image pin nginx:1.27                keep a cached image permanently
  skep image prune --dry-run")]
pub(crate) struct ImageArgs {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Copy images into the cluster, from the local engine or a registry
    Push(push::Push),
    /// Copy images into the cluster from archives
    Load(push::Load),
    /// List the cluster's images and their origins
    #[command(visible_alias = "list")]
    Ls(catalog::List),
    /// Remove images from the cluster
    #[command(visible_alias = "remove")]
    Rm(catalog::Remove),
    /// Remove cached images that no workload names
    Prune(catalog::Prune),
    /// Keep images on several nodes, for all namespaces, and exempt them from pruning
    Pin(catalog::Pin),
    /// Undo `pin`
    Unpin(catalog::Pin),
    /// Bring images to nodes ahead of their pods, or show which nodes have them
    Prefetch(prefetch::Prefetch),
    /// Show or change offline mode, copies and bandwidth limits
    Settings(settings::Settings),
    /// Check an image's signatures
    Verify(verify::Args),
    /// Store a vulnerability scanner's report for image policies
    Report(report::Args),
    /// Find the running images that have a vulnerability or a package
    Find(find::Args),
}

/// Runs the subcommand.
///
/// # Errors
/// If an image cannot be read, or the server cannot be reached or refuses.
pub(crate) async fn run(args: ImageArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let cluster = async || ctx.connection().await.map(Cluster::new);
    match args.action {
        Action::Push(args) => args.run(ctx, &cluster().await?).await?,
        Action::Load(args) => args.run(ctx, &cluster().await?).await?,
        Action::Ls(args) => args.run(ctx, &cluster().await?).await?,
        Action::Rm(args) => args.run(&cluster().await?).await?,
        Action::Prune(args) => args.run(&cluster().await?).await?,
        Action::Pin(args) => args.run(&cluster().await?, true).await?,
        Action::Unpin(args) => args.run(&cluster().await?, false).await?,
        Action::Prefetch(args) => args.run(ctx, &cluster().await?).await?,
        Action::Settings(args) => args.run(&cluster().await?).await?,
        Action::Verify(args) => return verify::run(args, ctx).await,
        Action::Find(args) => return find::run(args, ctx).await,
        Action::Report(args) => return report::run(args, ctx).await,
    }
    Ok(ExitCode::SUCCESS)
}
