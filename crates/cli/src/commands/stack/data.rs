//! `skep stack backup`, `restore` and `move`.

use std::{
    io::{self, IsTerminal},
    path::{self, PathBuf},
};

use anyhow::{Context as _, bail, ensure};
use clap::Args;
use serde_json::json;
use skep_api::{BackupSchedule, Kind, marks::BACKUP_BEFORE_RELEASE};
use skep_client::{Context, ResourceId, live};
use skep_deploy::{
    backups,
    stack::{self, MoveOptions},
    volume::restore::{self, Options},
};
use skep_proto::ExistingFiles;

use super::{history::application, target::Locator};
use crate::{
    args::{wait::TimeoutArgs, write::DryRunArgs},
    secret_input,
};

/// The stack, and the schedule that saves it.
#[derive(Args, Debug)]
struct Saved {
    /// The stack [default: that of -p or of this directory]
    stack: Option<String>,
    /// The BackupSchedule [default: the only one]
    #[arg(long, value_name = "NAME")]
    schedule: Option<String>,
}

#[derive(Args, Debug)]
pub(super) struct BackupArgs {
    #[command(flatten)]
    saved: Saved,
    /// First set up a backup of the whole cluster at 3:00 into this directory of the server; asks for a password, or reads a line
    #[arg(long, value_name = "DIRECTORY", conflicts_with = "schedule")]
    nightly: Option<PathBuf>,
    /// From now on, also make one before each change of the stack, for `rollback --with-data`
    #[arg(long)]
    before_changes: bool,
}

#[derive(Args, Debug)]
#[command(mut_arg("dry_run", |arg| arg.help("Print what would be done, and change nothing")))]
pub(super) struct RestoreArgs {
    #[command(flatten)]
    saved: Saved,
    /// The backup, as `skep backup ls` names it [default: the last good one]
    #[arg(long, value_name = "NAME")]
    backup: Option<String>,
    #[command(flatten)]
    existing: ExistingArgs,
    #[command(flatten)]
    dry_run: DryRunArgs,
}

#[derive(Args, Debug)]
#[command(mut_arg("dry_run", |arg| arg.help("Print what would be moved, and change nothing")))]
#[command(mut_arg("timeout", |arg| arg.default_value("15m").help("How long to wait for the services to stop, and to start; 0 for no limit")))]
pub(super) struct MoveArgs {
    /// The stack [default: that of -p or of this directory]
    stack: Option<String>,
    /// The node that gets it
    #[arg(long, value_name = "NAME")]
    node: String,
    #[command(flatten)]
    existing: ExistingArgs,
    #[command(flatten)]
    dry_run: DryRunArgs,
    #[command(flatten)]
    timeout: TimeoutArgs,
}

#[derive(Args, Debug)]
struct ExistingArgs {
    /// Where there is other data already, replace it; it is kept beside the new
    #[arg(long)]
    replace: bool,
    /// Where there is other data already, go on with that
    #[arg(long, conflicts_with = "replace")]
    keep_existing: bool,
}

impl ExistingArgs {
    fn policy(&self) -> ExistingFiles {
        match (self.replace, self.keep_existing) {
            (true, _) => ExistingFiles::SetAside,
            (_, true) => ExistingFiles::Keep,
            _ => ExistingFiles::Refuse,
        }
    }
}

impl Saved {
    async fn schedule(&self, ctx: &Context) -> anyhow::Result<String> {
        if let Some(name) = &self.schedule {
            return Ok(name.clone());
        }
        let all = live::list_as::<BackupSchedule>(ctx, "", "").await?;
        match &Vec::from_iter(all.iter().map(|schedule| schedule.metadata.name.as_str()))[..] {
            [] => bail!(
                "no backup is set up: mount another disk, and run `skep stack backup --nightly DIRECTORY`"
            ),
            [only] => Ok((*only).to_owned()),
            names => bail!(
                "there are several schedules: pass --schedule with one of {}",
                names.join(", ")
            ),
        }
    }
}

pub(super) async fn back_up(args: &BackupArgs, at: &Locator, ctx: &Context) -> anyhow::Result<()> {
    let stack = at.find_stack(ctx, args.saved.stack.as_deref()).await?;
    let app = ResourceId::new(Kind::Application, &stack, application(ctx, &stack).await?);
    let schedule = match &args.nightly {
        Some(directory) => {
            backups::set_up_nightly(
                ctx,
                &path::absolute(directory)?.display().to_string(),
                new_password,
            )
            .await?
        }
        None => args.saved.schedule(ctx).await?,
    };
    backups::check_saves(ctx, &schedule, &stack).await?;
    let attempt = backups::request(ctx, &schedule, false).await?;
    ctx.print(&backups::summary(ctx, &attempt, backups::Vocabulary::Compose)?)?;
    if args.before_changes {
        let patch = json!({"metadata": {"annotations": {BACKUP_BEFORE_RELEASE: schedule}}});
        live::merge(ctx, &app, "", patch).await?;
        ctx.print(&format!("stack {stack} is backed up before each change\n"))?;
    }
    Ok(())
}

fn new_password() -> anyhow::Result<String> {
    let password = if io::stdin().is_terminal() {
        let first = secret_input::typed("Password for the backups: ")?;
        ensure!(
            secret_input::typed("The same again: ")? == first,
            "the two passwords differ: nothing was changed"
        );
        first
    } else {
        secret_input::line()?
    };
    let password = password.lines().next().filter(|line| !line.is_empty());
    Ok(password
        .context("the password is empty: type it, or pipe it in")?
        .to_owned())
}

pub(super) async fn restore(args: &RestoreArgs, at: &Locator, ctx: &Context) -> anyhow::Result<()> {
    let stack = at.find_stack(ctx, args.saved.stack.as_deref()).await?;
    let options = Options {
        namespace: Some(stack.clone()),
        existing: args.existing.policy(),
        dry_run: args.dry_run.is_on(),
        is_for_stack: true,
        ..Options::default()
    };
    let (repository, all) = backups::open(ctx, &args.saved.schedule(ctx).await?).await?;
    let backup = restore::choose(ctx, all, args.backup.as_deref(), &options).await?;
    let counts = Box::pin(restore::run(ctx, &repository, &backup, &options)).await?;
    let name = &backup.label.name;
    ensure!(
        counts.failed == 0,
        "stack {stack} is NOT restored completely from backup {name}: see the errors above"
    );
    let suffix = if options.dry_run { " (dry run)" } else { "" };
    ctx.print(&format!(
        "stack {stack}: {} volumes and {} paths filled from backup {name}{suffix}\n",
        counts.claims, counts.paths
    ))
}

pub(super) async fn relocate(args: &MoveArgs, at: &Locator, ctx: &Context) -> anyhow::Result<()> {
    let stack = at.find_stack(ctx, args.stack.as_deref()).await?;
    let options = MoveOptions {
        node: args.node.clone(),
        existing: args.existing.policy(),
        dry_run: args.dry_run.is_on(),
        timeout: args.timeout.duration(),
    };
    Box::pin(stack::relocate(ctx, &stack, &options)).await
}
