//! `skep backup`: lists, requests and restores the backups of BackupSchedules. Listing and restoring run `restic` on this machine.

mod restore;

use std::{env, process::ExitCode};

use anyhow::{Context as _, bail, ensure};
use clap::{Args, Subcommand};
use serde_json::json;
use skep_api::{BackupSchedule, Kind, Secret};
use skep_backup::{Backup, PASSWORD, Repository};
use skep_client::{Context, ResourceId, live, writes::request_id};

use crate::{
    output::{self, Table},
    passphrase::PassphraseArgs,
};

/// Arguments of `skep backup`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  skep backup now nightly
  skep backup ls nightly
  skep backup restore nightly -n shop                   what the namespace lacks, from the last good backup
  skep backup restore --repository /mnt/backup -A       a whole site, into a new cluster")]
pub(crate) struct BackupArgs {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// List the backups in a repository
    #[command(alias = "list")]
    Ls(Source),
    /// Have a backup made now, and wait for it
    Now {
        /// Name of the BackupSchedule
        schedule: String,
    },
    /// Create the objects and the claims with their data that a backup has and the cluster lacks; nothing is overwritten
    Restore(restore::RestoreArgs),
}

/// The repository to read: that of a schedule, or one named directly.
#[derive(Args, Debug)]
struct Source {
    /// The BackupSchedule that has made them
    #[arg(required_unless_present = "repository", conflicts_with = "repository")]
    schedule: Option<String>,
    /// Without a schedule: a folder, or s3:https://HOST/BUCKET. RESTIC_PASSWORD, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY are read
    #[arg(long, value_name = "PLACE")]
    repository: Option<String>,
    #[command(flatten)]
    passphrase: PassphraseArgs,
}

/// Runs a subcommand on backups.
///
/// # Errors
/// If the server or the repository cannot be reached or refuses, or a backup fails.
pub(crate) async fn run(args: BackupArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    match args.action {
        Action::Ls(source) => list(&source.open(ctx).await?.1)?,
        Action::Now { schedule } => now(ctx, &schedule).await?,
        Action::Restore(args) => return restore::run(&args, ctx).await,
    }
    Ok(ExitCode::SUCCESS)
}

impl Source {
    /// The repository, and the backups in it, oldest first.
    async fn open(&self, ctx: &Context) -> anyhow::Result<(Repository, Vec<Backup>)> {
        let repository = match (&self.schedule, &self.repository) {
            (Some(name), _) => {
                let spec = live::get_as::<BackupSchedule>(ctx, &schedule_id(name))
                    .await?
                    .spec;
                let secret = live::get_as::<Secret>(
                    ctx,
                    &ResourceId::new(Kind::Secret, "kube-system", &spec.secret_name),
                )
                .await?;
                ensure!(
                    !spec.has_folder() || std::path::Path::new(&spec.repository).is_dir(),
                    "this machine has no folder {}: run the command on the server that makes the backups",
                    spec.repository
                );
                Repository::new(&spec.repository, |key| secret.text(key))
            }
            (None, place) => {
                let password = match env::var(PASSWORD) {
                    Ok(password) if self.passphrase.passphrase_file.is_none() => password,
                    _ => self.passphrase.read("Password of the repository: ")?,
                };
                let credential = |key: &str| {
                    if key == PASSWORD {
                        Some(password.clone())
                    } else {
                        env::var(key).ok()
                    }
                };
                Repository::new(place.as_deref().unwrap_or_default(), credential)
            }
        };
        let mut backups = repository.open().await?;
        backups.retain(|backup| {
            self.schedule
                .as_ref()
                .is_none_or(|name| *name == backup.label.schedule)
        });
        Ok((repository, backups))
    }
}

fn list(backups: &[Backup]) -> anyhow::Result<()> {
    let mut table = Table::new(["BACKUP", "SCHEDULE", "CLUSTER", "CLAIMS", "STATE"]);
    let is_damaged = backups.iter().any(|backup| backup.is_damaged);
    if is_damaged {
        eprintln!(
            "warning: a check of the repository has failed, and any backup may be affected: `restic check --read-data` names the damage"
        );
    }
    for backup in backups {
        let label = backup.label.clone();
        let state = match (backup.is_complete, is_damaged) {
            (true, false) => "good",
            (true, true) => "suspect",
            (false, _) => "partial",
        };
        table.push([
            label.name,
            label.schedule,
            label.cluster,
            backup.claims().count().to_string(),
            state.to_owned(),
        ]);
    }
    output::write(&table.render())
}

async fn now(ctx: &Context, name: &str) -> anyhow::Result<()> {
    let (id, mut told) = (schedule_id(name), String::new());
    let mut request = request_id();
    live::merge(
        ctx,
        &id,
        "",
        json!({"metadata": {"annotations": {BackupSchedule::REQUEST: request}}}),
    )
    .await?;
    let attempt = live::follow(ctx, &id, async |document| {
        let schedule: BackupSchedule =
            live::typed(document.cloned().context("the schedule was deleted meanwhile")?)?;
        // A later request replaces one whose backup has not begun.
        if schedule
            .status
            .last_attempt
            .as_ref()
            .is_none_or(|last| last.request != request)
        {
            schedule.request().clone_into(&mut request);
        }
        let status = schedule.status;
        if status.progress != told && !status.progress.is_empty() {
            ctx.note(&status.progress);
        }
        told = status.progress;
        Ok(status.last_attempt.filter(|last| last.request == request))
    })
    .await?;
    match (&attempt.backup[..], &attempt.error[..]) {
        ("", error) => bail!("no backup was made: {error}"),
        (backup, "") => output::write(&format!(
            "backup {backup} made and checked: {} claims; {} were read, of which {} are new\n",
            attempt.claims,
            output::size(attempt.bytes.unsigned_abs()),
            output::size(attempt.new_bytes.min(attempt.bytes).unsigned_abs())
        )),
        (backup, error) => bail!("backup {backup} was made, but: {error}"),
    }
}

fn schedule_id(name: &str) -> ResourceId {
    ResourceId::new(Kind::BackupSchedule, "", name)
}
