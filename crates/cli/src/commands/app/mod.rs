//! `skep app`: what is installed, its releases, and the sources that the cluster pulls.

mod add;
mod change;
mod locate;
mod rendering;
mod replacement;
mod show;

use std::process::ExitCode;

use clap::{Args, Subcommand};
use skep_client::Context;

pub(crate) use self::{add::create_namespace, change::RollbackOptions, show::print_history};

pub(super) use self::change::{ProgressArgs, PruneArgs};
use crate::output;

/// Arguments of `skep app`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  skep app ls -A
  skep app add shop --git https://git.example.com/shop.git --path deploy
  skep app diff shop
  skep app rollback shop

`skep bundle install`, `skep chart`, `skep stack up` and `skep fleet apply` each leave an application.")]
pub(crate) struct AppArgs {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// List the applications with their health
    #[command(visible_alias = "list")]
    Ls(show::ListArgs),
    /// Show health, source, objects and releases; exit code 1 unless it is healthy
    Status(show::NameArgs),
    /// List the kept releases
    History(show::HistoryArgs),
    /// Show how the objects differ from a release; exit code 1 if they do, 2 after an error
    Diff(show::DiffArgs),
    /// Have the cluster pull an application from a repository, a registry, a URL, a channel or a directory
    Add(Box<add::AddArgs>),
    /// Pull the source now; without a source, apply the last release again
    Sync(change::SyncArgs),
    /// Roll back to an earlier release, with the site's values of its time
    Rollback(change::RollbackArgs),
    /// Delete an application with its objects; claims, namespaces and definitions stay
    #[command(visible_alias = "remove")]
    Rm(change::RemoveArgs),
    /// The process that a server starts for a pull
    #[command(hide = true)]
    Pull,
    /// The post-renderer that Helm starts for a pulled chart
    #[command(hide = true)]
    PostRender {
        /// The file with the chart's settings
        settings: std::path::PathBuf,
    },
}

impl AppArgs {
    /// The arguments of `skep app pull`.
    pub(crate) fn pull() -> Self {
        Self { action: Action::Pull }
    }
}

/// Runs a subcommand.
///
/// # Errors
/// The error that ended it.
pub(crate) async fn run(args: AppArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    match args.action {
        Action::Status(args) => return show::status(&args, ctx).await,
        Action::Diff(args) => return Ok(show::diff(&args, ctx).await),
        Action::Ls(args) => show::list(&args, ctx).await?,
        Action::History(args) => show::history(&args, ctx).await?,
        Action::Add(args) => add::run(*args, ctx).await?,
        Action::Sync(args) => change::sync(&args, ctx).await?,
        Action::Rollback(args) => change::roll_back(&args, ctx).await?,
        Action::Rm(args) => change::remove(&args, ctx).await?,
        Action::PostRender { settings } => {
            output::write_data(&skep_deploy_pull::post_render(&settings).await?)?;
        }
        Action::Pull => output::write_data(&skep_deploy_pull::run().await?)?,
    }
    Ok(ExitCode::SUCCESS)
}
