//! `skep backup`: lists, requests and restores the backups of BackupSchedules. Listing and restoring run `restic` on this machine.

mod restore;

use std::{
    env,
    path::{Path, PathBuf},
    process::ExitCode,
};

use anyhow::{Context as _, ensure};
use clap::{Args, Subcommand};
use serde_json::{Value, json};
use skep_api::BackupSchedule;
use skep_cli::output::{self, ListOutput};
use skep_client::{Context, format::Table, live, writes::request_id};
use skep_deploy::{
    backups::{self, schedule_id},
    volume::restore::download,
};
use skep_volume_backup::{Backup, CA, PASSWORD, Part, Repository};
use tempfile::NamedTempFile;

use crate::passphrase::PassphraseArgs;

/// Arguments of `skep backup`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  skep backup now nightly
  skep backup ls nightly
  skep backup restore nightly -n shop                         what the namespace lacks, from the last good backup
  skep backup restore nightly -n shop --replace --dry-run     what reverting to its data would do
  skep backup restore nightly -n shop --claim db --to db-old  one claim, under another name
  skep backup restore --repository /mnt/backup -A             a whole site, into a new cluster")]
pub(crate) struct BackupArgs {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// List the backups in a repository
    #[command(visible_alias = "list")]
    Ls(ListArgs),
    /// Have a backup made now, and wait for it
    Now {
        /// Name of the BackupSchedule
        schedule: String,
        /// Go on after a backup that another copy of this cluster has made; that copy's schedule then stops
        #[arg(long)]
        take_over: bool,
    },
    /// End the backup that is under way
    Cancel {
        /// Name of the BackupSchedule
        schedule: String,
    },
    /// Bring back the objects and the data that a backup has and the cluster lacks; fails if data is missing afterwards
    Restore(Box<restore::RestoreArgs>),
}

#[derive(Args, Debug)]
struct ListArgs {
    #[command(flatten)]
    source: Source,
    #[command(flatten)]
    output: ListOutput,
}

/// The repository to read: that of a schedule, or one named directly.
#[derive(Args, Debug)]
struct Source {
    /// The BackupSchedule that has made them
    #[arg(required_unless_present = "repository", conflicts_with = "repository")]
    schedule: Option<String>,
    /// Without a schedule: a directory, or a location with s3:, sftp: or rest:. The environment has the credentials, under the keys of a schedule's Secret
    #[arg(long, value_name = "PLACE")]
    repository: Option<String>,
    /// The certificates that the repository's HTTPS server is checked against
    #[arg(long, value_name = "FILE", conflicts_with = "schedule")]
    cacert: Option<PathBuf>,
    #[command(flatten)]
    passphrase: PassphraseArgs,
}

/// Runs a subcommand on backups.
///
/// # Errors
/// If the server or the repository cannot be reached or refuses, or a backup fails.
pub(crate) async fn run(args: BackupArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    match args.action {
        Action::Ls(args) => list(&args.source.open(ctx).await?.1, args.output)?,
        Action::Now { schedule, take_over } => ctx.print(&backups::summary(
            ctx,
            &backups::request(ctx, &schedule, take_over).await?,
            backups::Vocabulary::Kubernetes,
        )?)?,
        Action::Cancel { schedule } => cancel(ctx, &schedule).await?,
        Action::Restore(args) => return restore::run(&args, ctx).await,
    }
    Ok(ExitCode::SUCCESS)
}

impl Source {
    /// The repository, and the backups in it, oldest first.
    async fn open(&self, ctx: &Context) -> anyhow::Result<(Repository, Vec<Backup>)> {
        let repository = match (&self.schedule, &self.repository) {
            (Some(name), _) => return backups::open(ctx, name).await,
            (None, location) => repository_at(
                location.as_deref().unwrap_or_default(),
                self.cacert.as_deref(),
                &self.passphrase,
            )?,
        };
        let backups = repository.open().await?;
        Ok((repository, backups))
    }
}

/// A repository with the credentials of the environment, for which no cluster is needed.
pub(super) fn repository_at(
    location: &str,
    cacert: Option<&Path>,
    passphrase: &PassphraseArgs,
) -> anyhow::Result<Repository> {
    let read = |file: &Path| {
        std::fs::read_to_string(file).with_context(|| format!("--cacert: cannot read {}", file.display()))
    };
    let ca = cacert.map(read).transpose()?;
    let password = match env::var(PASSWORD) {
        Ok(password) if passphrase.passphrase_file.is_none() => password,
        _ => passphrase.read("Password of the repository: ")?,
    };
    let credential = |key: &str| match key {
        PASSWORD => Some(password.clone()),
        CA => ca.clone(),
        _ => env::var(key).ok(),
    };
    Ok(Repository::new(location, credential)?)
}

/// The backup's snapshot of the state, in a temporary file that only its owner can read.
pub(super) async fn state_of(repository: &Repository, backup: &Backup) -> anyhow::Result<NamedTempFile> {
    let file = NamedTempFile::with_prefix("skep-state-").context("cannot create a temporary file")?;
    download(repository, backup, &Part::State, file.as_file()).await?;
    Ok(file)
}

fn list(backups: &[Backup], args: ListOutput) -> anyhow::Result<()> {
    let is_damaged = backups.iter().any(|backup| backup.is_damaged);
    if is_damaged {
        eprintln!(
            "warning: a check of the repository has failed, and any backup may be affected: `restic check --read-data` names the damage"
        );
    }
    if let Some(format) = args.format {
        return output::write_list(format, backups.iter().map(|backup| entry(backup, is_damaged)));
    }
    let mut table = Table::new(["BACKUP", "SCHEDULE", "CLUSTER", "CLAIMS", "STATE"]);
    for backup in backups {
        let label = backup.label.clone();
        table.push([
            label.name,
            label.schedule,
            label.cluster,
            backup.sources().count().to_string(),
            state(backup, is_damaged).to_owned(),
        ]);
    }
    output::write(&table.render())
}

fn state(backup: &Backup, is_damaged: bool) -> &'static str {
    match (backup.is_complete, is_damaged) {
        (true, false) => "good",
        (true, true) => "suspect",
        (false, _) => "partial",
    }
}

fn entry(backup: &Backup, is_damaged: bool) -> Value {
    json!({
        "name": backup.label.name,
        "schedule": backup.label.schedule,
        "cluster": backup.label.cluster,
        "claims": backup.sources().count(),
        "state": state(backup, is_damaged),
        "incompleteFor": backup.lacking(),
        "createdAt": backup.label.time(),
    })
}

async fn cancel(ctx: &Context, name: &str) -> anyhow::Result<()> {
    let id = schedule_id(name);
    let before = live::get_as::<BackupSchedule>(ctx, &id).await?.status;
    ensure!(!before.progress.is_empty(), "no backup of {name} is under way");
    let patch = json!({"metadata": {"annotations": {BackupSchedule::CANCEL: request_id()}}});
    live::merge(ctx, &id, "", patch).await?;
    ctx.note(format_args!("cancelling at the step: {}", before.progress));
    let last = live::follow(ctx, &id, async |document| {
        let schedule: BackupSchedule =
            live::typed(document.cloned().context("the schedule was deleted meanwhile")?)?;
        Ok(schedule
            .status
            .last_attempt
            .filter(|last| before.last_attempt.as_ref() != Some(last)))
    });
    match last.await?.backup.as_str() {
        "" => output::write(
            "the backup has ended; unless the schedule is suspended, it is tried again within 10 minutes\n",
        ),
        backup => output::write(&format!(
            "backup {backup} was made before it could be cancelled\n"
        )),
    }
}
