//! The stage of a rollout, in the words of kubectl, and waiting for its end.

pub mod revisions;
mod sets;
mod steady;
mod workload;

use std::time::Duration;

use anyhow::{anyhow, bail};
use serde_json::{Value, json};
use skep_api::{
    Condition, Deployment, Object,
    health::{Pending, Progress, Rule},
    rollout::{Policy, ROLLED_BACK, RolloutPhase},
    stack::Ending,
};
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
        let is_complete = workload
            .object
            .progress()
            .is_some_and(|progress| progress.is_on_delete)
            || matches!(stage_of(&workload)?, Stage::Finished(_));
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

/// The progress of a rollout.
#[derive(Debug, PartialEq)]
pub enum Stage {
    /// Complete, with a closing message.
    Finished(String),
    /// In progress, with a progress message.
    Waiting(String),
}

/// The stage of a rollout.
///
/// # Errors
/// If the rollout has failed or was rolled back.
pub fn stage_of(workload: &Workload) -> anyhow::Result<Stage> {
    let title = || format!("{} \"{}\"", workload.kind().singular(), workload.meta().name);
    match (supervised(workload), workload.object.ending()) {
        (Some(Err(failure)), _) => return Err(failure),
        (_, Some(Ending::Completed)) => return Ok(Stage::Finished(format!("{} has completed", title()))),
        (Some(seen), _) => return seen,
        (None, Some(Ending::Failed(how))) => bail!("{} has failed: {how}", title()),
        (None, None) => {}
    }
    match &workload.object {
        Object::StatefulSet(set) => sets::stateful_set(set),
        Object::DaemonSet(set) => sets::daemon_set(set),
        Object::Deployment(deployment) => of_deployment(deployment),
        other => bail!("a {} has no rollouts", other.kind().singular()),
    }
}

/// The stage of a rollout with steps or a rollback; `None` where the counts of pods say it all.
fn supervised(workload: &Workload) -> Option<anyhow::Result<Stage>> {
    let status = workload.object.rollout().filter(|_| workload.is_observed())?;
    let name = format!("{} \"{}\"", workload.kind().singular(), workload.meta().name);
    let rolled_back = workload
        .meta()
        .annotations
        .get(ROLLED_BACK)
        .filter(|_| status.revision == status.stable_revision);
    let policy = Policy::of(&workload.object);
    let message = &status.message;
    Some(match (status.phase, rolled_back) {
        (RolloutPhase::Failed, _) => Err(anyhow!("the rollout of {name} has failed: {message}")),
        (RolloutPhase::Progressing, Some(why)) if policy.supervised => {
            Ok(Stage::Waiting(format!("Rolling back {name} {why}")))
        }
        (_, Some(why)) => Err(anyhow!("{name} was rolled back {why}")),
        (RolloutPhase::Complete, _) => return None,
        // By a partition or `spec.paused`.
        (RolloutPhase::Paused, _) if policy.step(status).is_none() => return None,
        _ if !policy.supervised => return None,
        _ => Ok(Stage::Waiting(format!(
            "Waiting for {name} rollout to finish: {message}"
        ))),
    })
}

fn of_deployment(deployment: &Deployment) -> anyhow::Result<Stage> {
    let name = &deployment.metadata.name;
    let progress = Progress::of_deployment(deployment);
    let Progress {
        desired,
        total,
        updated,
        available,
        ..
    } = progress;
    let is_overdue = Condition::find(&deployment.status.conditions, "Progressing")
        .is_some_and(|condition| condition.reason == "ProgressDeadlineExceeded");
    let rest = match progress.pending(Rule::Kubectl) {
        Some(Pending::Observation) => {
            return Ok(Stage::Waiting(
                "Waiting for deployment spec update to be observed...".to_owned(),
            ));
        }
        _ if is_overdue => bail!("deployment \"{name}\" exceeded its progress deadline"),
        Some(Pending::Update) => format!("{updated} out of {desired} new replicas have been updated..."),
        Some(Pending::Termination) => format!("{} old replicas are pending termination...", total - updated),
        Some(Pending::Availability) => format!("{available} of {updated} updated replicas are available..."),
        None => {
            return Ok(Stage::Finished(format!(
                "deployment \"{name}\" successfully rolled out"
            )));
        }
    };
    Ok(Stage::Waiting(format!(
        "Waiting for deployment \"{name}\" rollout to finish: {rest}"
    )))
}

/// Reports what the rollout is waiting for, according to the server.
pub async fn explain(ctx: &Context, id: &ResourceId) {
    if let Ok(text) = reads::describe(ctx, id).await {
        for reason in reasons(&text) {
            ctx.note(format_args!("  it waits for {reason}"));
        }
    }
}

/// The lines of the field `Waiting for` in a description. Servers offer these reasons in no other form, and they are only shown.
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
    use skep_api::{ConditionStatus, Resource, rollout::RolloutStatus};
    use skep_test_kit::deployment;

    use super::*;

    fn seen(updated: i32, total: i32, available: i32) -> Stage {
        let mut web = deployment("web", 3).build();
        web.status.observed_generation = 1;
        (
            web.status.updated_replicas,
            web.status.replicas,
            web.status.available_replicas,
        ) = (updated, total, available);
        of_deployment(&web).unwrap()
    }

    fn waiting(rest: &str) -> Stage {
        Stage::Waiting(format!(
            "Waiting for deployment \"web\" rollout to finish: {rest}"
        ))
    }

    #[test]
    fn each_stage_of_a_rollout_has_kubectls_words() {
        assert_eq!(
            seen(1, 4, 3),
            waiting("1 out of 3 new replicas have been updated...")
        );
        assert_eq!(
            seen(3, 5, 3),
            waiting("2 old replicas are pending termination...")
        );
        assert_eq!(seen(3, 3, 2), waiting("2 of 3 updated replicas are available..."));
        assert_eq!(
            seen(3, 3, 3),
            Stage::Finished("deployment \"web\" successfully rolled out".to_owned())
        );
    }

    #[test]
    fn a_change_that_nobody_has_seen_is_waited_for() {
        let unseen = deployment("web", 0).build();
        assert_eq!(
            of_deployment(&unseen).unwrap(),
            Stage::Waiting("Waiting for deployment spec update to be observed...".to_owned())
        );
    }

    #[test]
    fn a_rollout_without_progress_is_an_error() {
        let mut web = deployment("web", 3).build();
        web.status.observed_generation = 1;
        let stuck = Condition::new(
            "Progressing",
            ConditionStatus::False,
            "ProgressDeadlineExceeded",
            "",
        );
        web.status.conditions.push(stuck);
        assert_eq!(
            of_deployment(&web).unwrap_err().to_string(),
            "deployment \"web\" exceeded its progress deadline"
        );
    }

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

    #[test]
    fn a_failed_rollout_is_an_error_only_for_the_current_spec() {
        let stage = |observed_generation| {
            let mut web = deployment("web", 1).build();
            web.status.observed_generation = observed_generation;
            web.status.rollout = Some(RolloutStatus {
                phase: RolloutPhase::Failed,
                message: "a pod crashed".to_owned(),
                ..RolloutStatus::default()
            });
            stage_of(&Workload::of(web.into_object().to_value()).unwrap())
        };
        assert_eq!(
            stage(1).unwrap_err().to_string(),
            "the rollout of deployment \"web\" has failed: a pod crashed"
        );
        assert!(matches!(stage(0), Ok(Stage::Waiting(_))));
    }
}
