//! `skep volume`: lists, measures, backs up, restores and moves the volumes of claims, and decides about those of lost nodes.

mod backup;
mod file;
mod list;
mod lost;
mod relocate;
mod restore;

use std::process::ExitCode;

use clap::{Args, Subcommand};
use skep_api::Kind;
use skep_client::{Context, ResourceId};

/// Arguments of `skep volume`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  skep volume ls -A
  skep volume backup data-db-0 db.tar.gz
  skep volume restore db.tar.gz copy --node b        into a new claim
  skep volume restore db.tar.gz data-db-0 --replace  in place of the claim's volume, which is kept
  skep volume move data-db-0 --class replicated      keep it on two nodes from now on
  skep volume lost data-db-0                         its node is gone: show the choices")]
pub(crate) struct VolumeArgs {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// List claims with their nodes and pods, and volumes whose claims are gone
    #[command(visible_alias = "list")]
    Ls(list::ListArgs),
    /// Measure how full volumes are
    Usage(list::ListArgs),
    /// Save a volume to one file, while its pods are paused; for regular backups, use `skep backup`
    Backup(backup::BackupArgs),
    /// Give a claim a new volume with the content of a backup, on any node
    Restore(restore::RestoreArgs),
    /// Copy a claim's data to another node or class; its pods stop only at the end, and the old volume is kept
    Move(relocate::MoveArgs),
    /// Decide about a claim whose node or data is permanently gone
    Lost(lost::LostArgs),
}

/// Runs a subcommand on volumes.
///
/// # Errors
/// If the server or the volume's node cannot be reached or refuses, or a backup cannot be read or written.
pub(crate) async fn run(args: VolumeArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    match args.action {
        Action::Ls(args) => list::list(&args, ctx).await?,
        Action::Usage(args) => return list::usage(&args, ctx).await,
        Action::Backup(args) => backup::run(&args, ctx).await?,
        Action::Restore(args) => restore::run(&args, ctx).await?,
        Action::Move(args) => relocate::run(&args, ctx).await?,
        Action::Lost(args) => lost::run(&args, ctx).await?,
    }
    Ok(ExitCode::SUCCESS)
}

/// The claim `NAME` or `pvc/NAME`.
fn claim_id(ctx: &Context, name: &str) -> ResourceId {
    let kind = Kind::PersistentVolumeClaim;
    let qualified = name
        .split_once('/')
        .filter(|(alias, _)| Kind::from_alias(alias) == Some(kind));
    ResourceId::new(kind, ctx.namespace(), qualified.map_or(name, |(_, name)| name))
}
