//! `skep fleet`: several clusters from one place. A fleet is the contexts of the client's config, with labels; the clusters know
//! nothing of it or of each other. Sites that cannot be reached follow a channel instead.

mod apply;
mod ask;
mod channel;
mod contexts;
mod diff;
mod members;
mod open;
mod publish;
mod release;
pub(crate) mod reports;
mod status;
mod steer;

use std::{path::PathBuf, process::ExitCode};

use clap::{Args, Subcommand};
use skep_client::Context;
use skep_deploy_fleet::waves::WaveSize;

/// Arguments of `skep fleet`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples, with the channel shop/:
  skep fleet enroll shop/ store-12 >password
  skep fleet publish shop/ shop-2.bundle
  skep fleet serve shop/ --tls-cert tls.crt --tls-key tls.key
  skep fleet status --channel shop/
  skep fleet open shop/ store-12 -- skep get pods -A
  skep fleet ask shop/ --site store-12 restart releases/till

Without a channel, for clusters that you can reach:
  skep fleet add store-12 store-12.conf env=production
  skep fleet status
  skep fleet diff -f app/ -l env=production
  skep fleet apply --bundle shop.bundle -l env=production --waves 1,25%")]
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
    /// Push manifests or a bundle to clusters that you can reach, in waves; usually, use `publish`
    Apply(apply::ApplyArgs),
    /// Add a site to a channel, and print its token
    Enroll(channel::EnrollArgs),
    /// Rehearse a bundle on the copies of a channel's sites, and have them take it in waves
    Publish(publish::PublishArgs),
    /// Let no further site of a channel get its last release
    Halt(steer::HaltArgs),
    /// Lift a halt; the failures so far no longer count
    Resume(steer::ChannelArgs),
    /// Take the last release out of a channel; sites that run it keep it
    Withdraw(steer::ChannelArgs),
    /// Keep sites on a release, or set when they are overdue
    Site(steer::SiteArgs),
    /// Serve the copy of a site, read-only, to a command or a browser
    Open(open::OpenArgs),
    /// Ask sites for logs, a support bundle, a restart or a backup, or to trust other keys
    Ask(ask::AskArgs),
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
        Action::Publish(args) => Box::pin(publish::run(args, ctx)).await,
        Action::Halt(args) => steer::halt(&args).map(|()| ExitCode::SUCCESS),
        Action::Resume(args) => steer::resume(&args).map(|()| ExitCode::SUCCESS),
        Action::Withdraw(args) => steer::withdraw(&args).map(|()| ExitCode::SUCCESS),
        Action::Site(args) => steer::sites(&args).map(|()| ExitCode::SUCCESS),
        Action::Open(args) => Box::pin(open::run(&args)).await,
        Action::Ask(args) => ask::run(&args, ctx),
        Action::Serve(args) => channel::serve(&args).await.map(|()| ExitCode::SUCCESS),
        Action::Stick(args) => channel::stick(&args, ctx).await.map(|()| ExitCode::SUCCESS),
    }
}

/// The login of the person who runs the command.
fn author() -> String {
    let login = ["SUDO_USER", "USER"]
        .into_iter()
        .find_map(|name| std::env::var(name).ok());
    login.unwrap_or_else(|| match nix::unistd::getuid() {
        uid if uid.is_root() => "root".to_owned(),
        uid => format!("user {uid}"),
    })
}

/// The first names, and the number of the rest.
fn some_of<'a>(names: impl ExactSizeIterator<Item = &'a str>) -> String {
    const SHOWN: usize = 5;
    let more = names.len().saturating_sub(SHOWN);
    let shown = Vec::from_iter(names.take(SHOWN)).join(", ");
    if more > 0 {
        format!("{shown} and {more} more")
    } else {
        shown
    }
}
