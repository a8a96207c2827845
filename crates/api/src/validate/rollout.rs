//! Validates the rollout settings in a workload's annotations.

use crate::marks::PREFIX;
use crate::{
    DaemonSetUpdateStrategyType, DeploymentStrategyType, Kind, Object, Reason, StatefulSetUpdateStrategyType,
    duration::human,
    errors::Errors,
    path::Path,
    rollout::{
        AUTO_ROLLBACK, AUTOSCALED, BLUE_GREEN, CANARY, MIN_HEALTHY_TIME, PROGRESS_DEADLINE, Policy,
        ROLL_ON_CONFIG_CHANGE, SETTINGS,
    },
    suggest,
};

pub(super) fn check(object: &Object, root: &Path<'_>, errors: &mut Errors) {
    // Replica sets have copies of their deployment's annotations.
    let Some((template, template_path)) = object
        .pod_template()
        .filter(|_| object.kind() != Kind::ReplicaSet)
    else {
        return;
    };
    for key in SETTINGS
        .into_iter()
        .filter(|key| template.metadata.annotations.contains_key(key))
    {
        errors.forbidden(
            &root.field(template_path).field("metadata.annotations").key(key),
            "has no effect on pods: move it to metadata.annotations of the workload",
        );
    }
    let path = root.field("metadata.annotations");
    for (key, value) in &object.meta().annotations {
        annotation(object, key, value, &path.key(key), errors);
    }
    let policy = Policy::parse(object, &path, errors);
    if policy.supervised {
        times(object, &policy, &path, errors);
    }
}

fn annotation(object: &Object, key: &str, value: &str, path: &Path<'_>, errors: &mut Errors) {
    if !SETTINGS.contains(&key) {
        if let Some(suggestion) = suggestion(key) {
            errors.push(
                path,
                Reason::Unknown,
                format!("is not a known setting; did you mean `{PREFIX}{suggestion}`?"),
            );
        }
    } else if [AUTO_ROLLBACK, ROLL_ON_CONFIG_CHANGE, AUTOSCALED].contains(&key)
        && !["true", "false"].contains(&value)
    {
        errors.invalid(path, format!("`{value}` is neither \"true\" nor \"false\""));
    } else if let Some(why) = refusal(object, key).filter(|_| value != "false") {
        errors.forbidden(path, why);
    }
}

/// The setting that an annotation is a misspelling of, without the prefix.
fn suggestion(key: &str) -> Option<&'static str> {
    let name = key.strip_prefix(PREFIX)?;
    let mut names = SETTINGS.into_iter().filter_map(|key| key.strip_prefix(PREFIX));
    suggest::closest(name, names.clone()).or_else(|| names.find(|known| name.starts_with(known)))
}

/// Why the workload cannot have this setting.
fn refusal(object: &Object, key: &str) -> Option<&'static str> {
    const BY_HAND: &str = "needs the update strategy RollingUpdate: with OnDelete nothing rolls";
    let has_canary = object
        .meta()
        .annotations
        .get(CANARY)
        .is_some_and(|text| text != "false");
    Some(match (object, key) {
        (Object::Job(_) | Object::CronJob(_), _) => {
            "is for deployments, stateful sets and daemon sets: jobs have no rollouts"
        }
        (Object::DaemonSet(_), AUTOSCALED) => {
            "is for workloads with replicas: a daemon set has one pod a node"
        }
        (_, AUTOSCALED) => return None,
        (Object::StatefulSet(_), BLUE_GREEN) => {
            "is for deployments: a stateful set never has two pods of one name; use skep.io/canary"
        }
        (Object::DaemonSet(_), BLUE_GREEN) => {
            "is for deployments: a daemon set has one pod a node; use skep.io/canary, or maxSurge"
        }
        (_, BLUE_GREEN) if has_canary => "cannot be combined with skep.io/canary: remove one of them",
        (Object::Deployment(_), PROGRESS_DEADLINE) => {
            "is for stateful sets and daemon sets: write spec.progressDeadlineSeconds"
        }
        (Object::Deployment(deployment), CANARY | BLUE_GREEN)
            if deployment.spec.strategy.r#type == DeploymentStrategyType::Recreate =>
        {
            "needs the strategy RollingUpdate: with Recreate old and new pods never run side by side"
        }
        (Object::DaemonSet(set), _)
            if set.spec.update_strategy.r#type == DaemonSetUpdateStrategyType::OnDelete =>
        {
            BY_HAND
        }
        (Object::StatefulSet(set), _)
            if set.spec.update_strategy.r#type == StatefulSetUpdateStrategyType::OnDelete =>
        {
            BY_HAND
        }
        (Object::StatefulSet(set), CANARY)
            if set.spec.update_strategy.rolling_update.as_ref()?.partition > 0 =>
        {
            "cannot be combined with a partition: remove spec.updateStrategy.rollingUpdate.partition"
        }
        _ => return None,
    })
}

/// A pod has to be able to become healthy within the deadline.
fn times(object: &Object, policy: &Policy, path: &Path<'_>, errors: &mut Errors) {
    let min_ready = match object {
        Object::StatefulSet(set) => Some(set.spec.min_ready_seconds),
        Object::DaemonSet(set) => Some(set.spec.min_ready_seconds),
        _ => None,
    };
    let deadline = human(policy.deadline);
    if min_ready.is_some_and(|secs| policy.deadline.as_secs() <= u64::from(secs.unsigned_abs())) {
        errors.invalid(
            &path.key(PROGRESS_DEADLINE),
            format!("{deadline} must be more than spec.minReadySeconds"),
        );
    } else if policy.min_healthy >= policy.deadline {
        errors.invalid(
            &path.key(MIN_HEALTHY_TIME),
            format!("must be less than the progress deadline, {deadline}"),
        );
    }
}
