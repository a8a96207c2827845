//! `skep fleet`: several clusters from one place. A fleet is the contexts of the client's config, with labels; the clusters know
//! nothing of it or of each other. Sites that cannot be reached follow a channel instead.

mod apply;
mod channel;
mod contexts;
mod diff;
mod members;
mod release;
pub(crate) mod reports;
mod status;

use std::{path::PathBuf, process::ExitCode};

use clap::{Args, Subcommand};
use skep_client::Context;
use skep_deploy::fleet::WaveSize;

/// Arguments of `skep fleet`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  skep fleet add store-12 store-12.conf env=production
  skep fleet status
  skep fleet diff -f app/ -l env=production
  skep fleet apply --bundle shop.bundle -l env=production --waves 1,25%

For sites that pull:
  skep fleet enroll shop/ store-12 >password
  skep fleet publish shop/ shop-2.bundle
  skep fleet serve shop/ --tls-cert tls.crt --tls-key tls.key
  skep fleet status --channel shop/")]
pub(crate) struct FleetArgs {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Add a cluster: copy the current context of its config file into yours
    Add {
        /// Name of the new context
        name: String,
        /// The cluster's config file
        file: PathBuf,
        /// Labels of the cluster
        #[arg(value_name = "KEY=VALUE")]
        labels: Vec<String>,
    },
    /// Set or remove labels of clusters
    Label {
        /// Names of contexts, then KEY=VALUE to set and KEY- to remove
        #[arg(required = true, value_name = "NAME|LABEL")]
        words: Vec<String>,
    },
    /// Show the health of each cluster; the exit code is 1 unless all are healthy
    Status(status::StatusArgs),
    /// Show where clusters differ from manifests or a bundle; exit codes as for skep diff
    Diff(diff::DiffArgs),
    /// Apply manifests or install a bundle, in waves
    Apply(apply::ApplyArgs),
    /// Add a site to a channel, and print its token
    Enroll(channel::EnrollArgs),
    /// Put a bundle into a channel, from which its sites take it in waves
    Publish(channel::PublishArgs),
    /// Serve channels to their sites, and take the sites' reports
    Serve(channel::ServeArgs),
    /// Take the reports from a stick, and write releases to it for sites without a link
    Stick(channel::StickArgs),
}

#[derive(Args, Debug)]
struct WaveArgs {
    /// The sizes of the waves, as numbers or shares of the clusters; the last one repeats
    #[arg(
        long = "waves",
        value_name = "SIZES",
        value_delimiter = ',',
        default_value = "1,25%,100%"
    )]
    sizes: Vec<WaveSize>,
}

/// Runs a subcommand.
///
/// # Errors
/// If no cluster is selected, or a file is invalid. Failures of single clusters are part of the output.
pub(crate) async fn run(args: FleetArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    match args.action {
        Action::Add { name, file, labels } => {
            contexts::add(ctx, &name, &file, labels).map(|()| ExitCode::SUCCESS)
        }
        Action::Label { words } => contexts::label(ctx, words).map(|()| ExitCode::SUCCESS),
        Action::Status(args) => status::run(&args, ctx).await,
        Action::Diff(args) => Ok(diff::run(&args, ctx).await),
        Action::Apply(args) => apply::run(&args, ctx).await,
        Action::Enroll(args) => channel::enroll(&args).map(|()| ExitCode::SUCCESS),
        Action::Publish(args) => channel::publish(args, ctx).await.map(|()| ExitCode::SUCCESS),
        Action::Serve(args) => channel::serve(&args).await.map(|()| ExitCode::SUCCESS),
        Action::Stick(args) => channel::stick(&args, ctx).await.map(|()| ExitCode::SUCCESS),
    }
}
