//! [`Stage`]: how far a rollout is, in the words of `kubectl rollout status`.

use super::{Policy, ROLLED_BACK, RolloutPhase};
use crate::{
    Condition, DaemonSet, Deployment, Object, StatefulSet,
    health::{Pending, Progress, Rule},
    stack::Ending,
};

/// The stage of a rollout, with a message for people.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Stage {
    /// In progress.
    Waiting(String),
    /// Complete.
    Finished(String),
    /// It has passed its deadline, was given up, or was rolled back.
    Failed(String),
    /// The strategy is `OnDelete`.
    Manual,
}

impl Stage {
    /// The message of [`Self::Manual`].
    pub const MANUAL: &str = "rollout status is only available for RollingUpdate strategy type";

    /// `None` for a kind without rollouts.
    pub fn of(object: &Object) -> Option<Self> {
        let title = format!("{} \"{}\"", object.kind().singular(), object.meta().name);
        Some(match (supervised(object, &title), object.ending()) {
            (Some(failed @ Self::Failed(_)), _) => failed,
            (_, Some(Ending::Completed)) => Self::Finished(format!("{title} has completed")),
            (Some(stage), _) => stage,
            (None, Some(Ending::Failed(how))) => Self::Failed(format!("{title} has failed: {how}")),
            (None, None) => match object {
                Object::StatefulSet(set) => of_stateful_set(set),
                Object::DaemonSet(set) => of_daemon_set(set),
                Object::Deployment(deployment) => of_deployment(deployment),
                _ => return None,
            },
        })
    }
}

/// The stage of a rollout with steps or a rollback; `None` where the counts of pods say it all.
fn supervised(object: &Object, title: &str) -> Option<Stage> {
    let is_observed = object.progress().is_none_or(|progress| progress.is_observed);
    let status = object.rollout().filter(|_| is_observed)?;
    let rolled_back = object.meta().annotations.get(ROLLED_BACK);
    let rolled_back = rolled_back.filter(|_| status.revision == status.stable_revision);
    let policy = Policy::of(object);
    let message = &status.message;
    Some(match (status.phase, rolled_back) {
        (RolloutPhase::Failed, _) => Stage::Failed(format!("the rollout of {title} has failed: {message}")),
        (RolloutPhase::Progressing, Some(why)) if policy.supervised => {
            Stage::Waiting(format!("Rolling back {title} {why}"))
        }
        (_, Some(why)) => Stage::Failed(format!("{title} was rolled back {why}")),
        (RolloutPhase::Complete, _) => return None,
        // By a partition or `spec.paused`.
        (RolloutPhase::Paused, _) if policy.step(status).is_none() => return None,
        _ if !policy.supervised => return None,
        _ => Stage::Waiting(format!("Waiting for {title} rollout to finish: {message}")),
    })
}

fn of_deployment(deployment: &Deployment) -> Stage {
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
            return Stage::Waiting("Waiting for deployment spec update to be observed...".to_owned());
        }
        _ if is_overdue => {
            return Stage::Failed(format!("deployment \"{name}\" exceeded its progress deadline"));
        }
        Some(Pending::Update) => format!("{updated} out of {desired} new replicas have been updated..."),
        Some(Pending::Termination) => format!(
            "{} old replicas are pending termination...",
            total.saturating_sub(updated)
        ),
        Some(Pending::Availability) => format!("{available} of {updated} updated replicas are available..."),
        None => return Stage::Finished(format!("deployment \"{name}\" successfully rolled out")),
    };
    Stage::Waiting(format!(
        "Waiting for deployment \"{name}\" rollout to finish: {rest}"
    ))
}

fn of_stateful_set(set: &StatefulSet) -> Stage {
    let progress = Progress::of_stateful_set(set);
    if progress.is_on_delete {
        return Stage::Manual;
    }
    let Progress {
        desired,
        partition,
        updated,
        available,
        ..
    } = progress;
    match progress.pending(Rule::Kubectl) {
        Some(Pending::Observation) => {
            Stage::Waiting("Waiting for statefulset spec update to be observed...".to_owned())
        }
        Some(Pending::Availability) => Stage::Waiting(format!(
            "Waiting for {} pods to be ready...",
            desired.saturating_sub(available)
        )),
        Some(_) if partition > 0 => Stage::Waiting(format!(
            "Waiting for partitioned roll out to finish: {updated} out of {} new pods have been updated...",
            desired.saturating_sub(partition)
        )),
        Some(_) => Stage::Waiting(format!(
            "waiting for statefulset rolling update to complete {updated} pods at revision {}...",
            set.status.update_revision
        )),
        None if partition > 0 => Stage::Finished(format!(
            "partitioned roll out complete: {updated} new pods have been updated..."
        )),
        None => Stage::Finished(format!(
            "statefulset rolling update complete {updated} pods at revision {}...",
            set.status.current_revision
        )),
    }
}

fn of_daemon_set(set: &DaemonSet) -> Stage {
    let name = &set.metadata.name;
    let progress = Progress::of_daemon_set(set);
    if progress.is_on_delete {
        return Stage::Manual;
    }
    let Progress {
        desired,
        updated,
        available,
        ..
    } = progress;
    let rest = match progress.pending(Rule::Kubectl) {
        Some(Pending::Observation) => {
            return Stage::Waiting("Waiting for daemon set spec update to be observed...".to_owned());
        }
        Some(Pending::Availability) => format!("{available} of {desired} updated pods are available..."),
        Some(_) => format!("{updated} out of {desired} new pods have been updated..."),
        None => {
            return Stage::Finished(format!("daemon set \"{name}\" successfully rolled out"));
        }
    };
    Stage::Waiting(format!(
        "Waiting for daemon set \"{name}\" rollout to finish: {rest}"
    ))
}
