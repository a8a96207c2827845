//! `skep backup restore`: brings back the objects and the data that a backup has and the cluster lacks. It can be repeated.

use std::{
    path::{self, PathBuf},
    process::ExitCode,
};

use anyhow::{Context as _, ensure};
use clap::Args;
use serde_json::json;
use skep_api::{BackupSchedule, ObjectKey};
use skep_cli::{DryRunArgs, output};
use skep_client::{Context, live, reads, writes::request_id};
use skep_deploy::volume::restore::{self, Options, RestoreCounts, Selection};
use skep_proto::ExistingFiles;
use skep_volume_backup::Label;

use super::{Source, schedule_id, state_of};

#[derive(Args, Debug)]
#[command(mut_arg("dry_run", |arg| arg.help("Print what would be done, and change nothing")))]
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
    /// Only this claim's data, from the last good backup that has it
    #[arg(long, value_name = "NAME", group = "only", conflicts_with = "all_namespaces")]
    claim: Option<String>,
    /// Only the data of this path of a node
    #[arg(long, group = "only", conflicts_with_all = ["all_namespaces", "class"])]
    path: Option<PathBuf>,
    /// Put it into this claim, NAME or NAMESPACE/NAME, or at this path
    #[arg(long, value_name = "PLACE", requires = "only")]
    to: Option<String>,
    /// Revert to the backup's data where there is other data. That is kept beside it, and its pods are replaced
    #[arg(long)]
    replace: bool,
    /// Continue with the data that is there, although it is not the backup's
    #[arg(long, conflicts_with = "replace")]
    keep_existing: bool,
    /// The node that takes the place of one of the backup; may be repeated
    #[arg(long, value_name = "OLD=NEW", value_parser = successor)]
    node: Vec<(String, String)>,
    #[command(flatten)]
    dry_run: DryRunArgs,
}

pub(super) async fn run(args: &RestoreArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    ensure!(
        args.all_namespaces != ctx.namespace_is_given(),
        "pass either -n NAMESPACE, or -A for the whole site"
    );
    let mut options = args.options(ctx)?;
    let (repository, backups) = args.source.open(ctx).await?;
    let backup = restore::choose(ctx, backups, args.backup.as_deref(), &options).await?;
    let mut lacks_keys = false;
    if args.all_namespaces && !args.dry_run.is_on() {
        let state = state_of(&repository, &backup).await;
        match state.and_then(|file| Ok(skep_server::sealing_keys(file.path())?)) {
            Ok(pem) => options.sealing_keys = pem,
            Err(error) => {
                ctx.note(format_args!("error: cannot read the sealing keys: {error:#}"));
                lacks_keys = true;
            }
        }
    }
    let RestoreCounts {
        created,
        present,
        claims,
        paths,
        failed,
    } = Box::pin(restore::run(ctx, &repository, &backup, &options)).await?;
    let is_complete = failed == 0 && !lacks_keys;
    if is_complete && args.all_namespaces && !args.dry_run.is_on() {
        let resumed = resume_schedule(ctx, &backup.label).await;
        drop(resumed.inspect_err(|error| {
            ctx.warn(format_args!(
                "its schedule may still wait for this restore: {error:#}"
            ));
        }));
    }
    output::write(&format!(
        "backup {}: {created} objects created, {present} were there already; {claims} claims filled{}{}{}
",
        backup.label.name,
        if paths > 0 {
            format!(", and {paths} paths")
        } else {
            String::new()
        },
        if args.dry_run.is_on() { " (dry run)" } else { "" },
        if is_complete {
            ""
        } else {
            "; NOT COMPLETE: see the errors above"
        }
    ))?;
    Ok(if is_complete {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}

/// Lets the schedule go on after the restored backup. One that has been waiting for that does so at once.
async fn resume_schedule(ctx: &Context, label: &Label) -> anyhow::Result<()> {
    let id = schedule_id(&label.schedule);
    let Some(schedule) = reads::find(ctx, &id)
        .await?
        .map(live::typed::<BackupSchedule>)
        .transpose()?
    else {
        return Ok(());
    };
    let BackupSchedule { spec, status, .. } = schedule;
    if status.last_success.is_some_and(|last| last.backup == label.name) {
        return Ok(());
    }
    let mut annotations = json!({BackupSchedule::FOLLOWS: label.name});
    let has_waited = status.last_attempt.is_some_and(|last| last.backup.is_empty());
    if has_waited || (!spec.suspend && !status.progress.is_empty()) {
        annotations[BackupSchedule::REQUEST] = json!(request_id());
    }
    live::merge(ctx, &id, "", json!({"metadata": {"annotations": annotations}}))
        .await
        .map(drop)
}

impl RestoreArgs {
    fn options(&self, ctx: &Context) -> anyhow::Result<Options> {
        let only = match (&self.claim, &self.path) {
            (Some(claim), _) => {
                let to = self.to.as_deref().unwrap_or(claim);
                let (namespace, name) = to.split_once('/').unwrap_or((ctx.namespace(), to));
                Some(Selection::Claim(claim.clone(), ObjectKey::new(namespace, name)))
            }
            (None, Some(path)) => Some(Selection::Path(
                absolute(path)?,
                absolute(self.to.as_ref().map_or(path, path::Path::new))?,
            )),
            (None, None) => None,
        };
        Ok(Options {
            namespace: (!self.all_namespaces).then(|| ctx.namespace().to_owned()),
            only,
            class: self.class.clone(),
            nodes: self.node.iter().cloned().collect(),
            existing: match (self.replace, self.keep_existing) {
                (true, _) => ExistingFiles::SetAside,
                (_, true) => ExistingFiles::Keep,
                _ => ExistingFiles::Refuse,
            },
            dry_run: self.dry_run.is_on(),
            sealing_keys: String::new(),
            is_for_stack: false,
        })
    }
}

/// Without `.` and a trailing slash, as a backup has it.
fn absolute(path: &path::Path) -> anyhow::Result<String> {
    let path = path::absolute(path).with_context(|| format!("`{}` is no path", path.display()))?;
    Ok(PathBuf::from_iter(path.components()).display().to_string())
}

fn successor(text: &str) -> Result<(String, String), &'static str> {
    let (old, new) = text
        .split_once('=')
        .ok_or("write the two names of nodes as OLD=NEW")?;
    Ok((old.to_owned(), new.to_owned()))
}
