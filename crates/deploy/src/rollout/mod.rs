//! Restarts workloads, and waits for the end of their rollouts.

pub mod revisions;
#[cfg(test)]
mod stage_tests;
mod steady;
mod workload;

use std::time::Duration;

use anyhow::{anyhow, bail};
use serde_json::{Value, json};
use skep_api::rollout::Stage;
use skep_client::{Context, ResourceId, live, reads};

pub(crate) use steady::{until_started, until_steady};
pub use workload::Workload;

/// Template annotation: a new value changes the template, and so starts a rollout.
pub(crate) const RESTARTED_AT: &str = "kubectl.kubernetes.io/restartedAt";

/// Has all pods of a workload replaced; false if it has been restarted at this `time` already.
///
/// # Errors
/// If the workload is paused, or the server refuses.
pub async fn restart(ctx: &Context, id: &ResourceId, time: String) -> anyhow::Result<bool> {
    if Workload::get(ctx, id).await?.is_paused() {
        bail!("can't restart paused deployment (run rollout resume first)");
    }
    let patch = json!({"spec": {"template": {"metadata": {"annotations": {RESTARTED_AT: time}}}}});
    live::merge(ctx, id, "", patch).await
}

/// Waits silently for the end of a workload's rollout.
///
/// # Errors
/// If the rollout fails or is rolled back.
pub async fn until_complete(ctx: &Context, id: &ResourceId) -> anyhow::Result<()> {
    until_complete_is(ctx, id, true).await
}

async fn until_complete_is(ctx: &Context, id: &ResourceId, wanted: bool) -> anyhow::Result<()> {
    live::follow(ctx, id, async |document: Option<&Value>| {
        let document = document.ok_or_else(|| anyhow!("{id} was deleted"))?;
        let workload = Workload::of(document.clone())?;
        let is_on_delete = workload
            .object
            .progress()
            .is_some_and(|progress| progress.is_on_delete);
        let is_complete = is_on_delete
            || match workload.stage()? {
                Stage::Waiting(_) => false,
                Stage::Finished(_) | Stage::Manual => true,
                Stage::Failed(why) => bail!(why),
            };
        Ok((is_complete == wanted).then_some(()))
    })
    .await
}

/// Awaits a future with a timeout; 0 for none.
pub async fn within(limit: Duration, future: impl Future<Output = anyhow::Result<()>>) -> anyhow::Result<()> {
    if limit.is_zero() {
        return future.await;
    }
    let timed_out = || anyhow!("timed out waiting for the rollout to finish");
    tokio::time::timeout(limit, future)
        .await
        .unwrap_or_else(|_| Err(timed_out()))
}

/// Reports what the rollout is waiting for, according to the server.
pub async fn explain(ctx: &Context, id: &ResourceId) {
    if let Ok(text) = reads::describe(ctx, id).await {
        for reason in reasons(&text) {
            ctx.note(format_args!("  it waits for {reason}"));
        }
    }
}

/// The lines of the field `Waiting for` in a description. Released servers offer these reasons in no other form.
fn reasons(description: &str) -> Vec<&str> {
    const LABEL: &str = "Waiting for:";
    let mut lines = description.lines().skip_while(|line| !line.starts_with(LABEL));
    let first = lines.next().map(|line| line[LABEL.len()..].trim());
    first
        .into_iter()
        .chain(lines.take_while(|line| line.starts_with(' ')).map(str::trim))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reasons_are_the_lines_of_one_field() {
        let text = "Name:         web\nWaiting for:  pod a: no image\n              2 old pods to end\nPod Template:\n  Labels:  x\n";
        assert_eq!(reasons(text), ["pod a: no image", "2 old pods to end"]);
        assert!(reasons("Name:  web\n").is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn waiting_ends_when_the_time_is_up() {
        let error = within(Duration::from_secs(5), std::future::pending())
            .await
            .unwrap_err();
        assert_eq!(error.to_string(), "timed out waiting for the rollout to finish");
    }
}
