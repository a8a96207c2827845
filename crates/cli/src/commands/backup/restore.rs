//! `skep backup restore`: creates the objects of a backup that the cluster lacks, and fills the claims among them. It can be repeated.

use std::process::ExitCode;

use anyhow::ensure;
use clap::Args;
use skep_client::Context;
use skep_deploy::volume::restore;

use super::Source;
use crate::output;

#[derive(Args, Debug)]
pub(super) struct RestoreArgs {
    #[command(flatten)]
    source: Source,
    /// The backup, as `skep backup ls` names it [default: the last good one]
    #[arg(long, value_name = "NAME")]
    backup: Option<String>,
    /// All namespaces and the objects outside them, in place of the one that -n names
    #[arg(short = 'A', long)]
    all_namespaces: bool,
    /// The storage class of the new volumes [default: the one that each had]
    #[arg(long)]
    class: Option<String>,
}

pub(super) async fn run(args: &RestoreArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    ensure!(
        args.all_namespaces != ctx.namespace_is_given(),
        "pass either -n NAMESPACE, or -A for the whole site"
    );
    let (repository, backups) = args.source.open(ctx).await?;
    let namespace = Some(ctx.namespace()).filter(|_| !args.all_namespaces);
    let backup = restore::choose(ctx, backups, args.backup.as_deref()).await?;
    let name = backup.label.name.clone();
    let done = restore::run(ctx, repository, backup, namespace, args.class.as_deref()).await?;
    output::write(&format!(
        "backup {name}: {} objects created, {} were there already; {} claims filled{}\n",
        done.created,
        done.present,
        done.filled,
        if done.failed > 0 {
            "; NOT COMPLETE: see the errors above"
        } else {
            ""
        }
    ))?;
    Ok(if done.failed > 0 {
        ExitCode::FAILURE
    } else {
        ExitCode::SUCCESS
    })
}
