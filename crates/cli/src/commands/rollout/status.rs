//! `skep rollout status`: shows the progress of a rollout until it is complete, and explains delays.

use std::process::ExitCode;

use anyhow::{anyhow, bail};
use clap::Args;
use serde_json::Value;
use skep_api::rollout::Stage;
use skep_client::{Context, ResourceId, live};
use skep_deploy::rollout::{Workload, explain, revisions, within};

use super::{progress::Progress, workloads};
use crate::{
    args::{Selection, wait::TimeoutArgs},
    failures::Failures,
};

/// Arguments of `skep rollout status`.
#[derive(Args, Debug)]
#[command(after_help = "\
Exit code 0 once the rollout is complete; 1, with the reason, if it was rolled back, has failed,
made no progress within its deadline, or the timeout is over.")]
pub(super) struct StatusArgs {
    #[command(flatten)]
    selection: Selection,
    /// Wait until it is complete; --watch=false checks once
    #[arg(short, long, num_args = 0..=1, require_equals = true, default_value_t = true, default_missing_value = "true",
          action = clap::ArgAction::Set, hide_default_value = true)]
    watch: bool,
    #[command(flatten)]
    timeout: TimeoutArgs,
    /// Fail if this is no longer the current revision
    #[arg(long, value_name = "NUMBER", default_value_t = 0, hide_default_value = true)]
    revision: i64,
}

pub(super) async fn run(args: &StatusArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let mut failures = Failures::default();
    for id in workloads(&args.selection, ctx).await? {
        let progress = Progress::new();
        let waited = tokio::select! {
            waited = within(args.timeout.duration(), follow(args, ctx, &id, &progress)) => waited,
            never = progress.show_pods(ctx, &id) => match never {},
        };
        progress.end();
        if let Err(error) = waited {
            failures.add(&error);
            explain(ctx, &id).await;
        }
    }
    Ok(failures.exit_code())
}

async fn follow(
    args: &StatusArgs,
    ctx: &Context,
    id: &ResourceId,
    progress: &Progress,
) -> anyhow::Result<()> {
    let mut shown = String::new();
    live::follow(ctx, id, async |document: Option<&Value>| {
        let document = document.ok_or_else(|| anyhow!("{id} not found: there is no rollout to wait for"))?;
        let workload = Workload::of(document.clone())?;
        if args.revision != 0 {
            let revisions = revisions::list(ctx, &workload).await?;
            check_revision(revisions::current(workload.meta(), &revisions), args.revision)?;
        }
        match workload.stage()? {
            Stage::Failed(why) => bail!(why),
            Stage::Manual => bail!(Stage::MANUAL),
            Stage::Finished(text) => progress.finished(&text).map(Some),
            Stage::Waiting(text) if !args.watch => progress.finished(&text).map(Some),
            Stage::Waiting(text) => {
                if text != shown {
                    progress.waiting(&text)?;
                }
                shown = text;
                Ok(None)
            }
        }
    })
    .await
}

fn check_revision(running: i64, wanted: i64) -> anyhow::Result<()> {
    if wanted != running {
        bail!("desired revision ({wanted}) is different from the running revision ({running})");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_revision_than_the_wanted_one_is_an_error() {
        assert!(check_revision(4, 4).is_ok());
        let error = check_revision(4, 3).unwrap_err().to_string();
        assert_eq!(
            error,
            "desired revision (3) is different from the running revision (4)"
        );
    }
}
