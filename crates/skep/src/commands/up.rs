//! `skep up`: runs server and agent in one process, as a cluster of one machine or as a part of a larger one.

use std::process::ExitCode;

use skep_client::Context;
use skep_pki::tpm::Scope;

use crate::up::{self, args::UpArgs};

/// Runs server and agent until shutdown.
///
/// # Errors
/// If the cluster cannot be started, or a part of it fails.
pub(crate) async fn run(args: UpArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    args.daemon.prepare(&args.data_dir, ctx.config_path()).await;
    args.daemon.unseal(&args.data_dir, Scope::Up)?;
    up::run(&args, ctx.config_path()).await?;
    Ok(ExitCode::SUCCESS)
}
