//! Sets a deployment's conditions; shared by its status and its progress deadline.

use std::time::Duration;

use skep_api::{
    Condition, DeploymentStatus, Time,
    health::{Progress, Rule},
};

pub(super) const PROGRESSING: &str = "Progressing";

/// True if the rollout is complete, judged by the counts in the status.
pub(super) fn complete(status: &DeploymentStatus, size: i32) -> bool {
    Progress::of_new_status(status, size).is_complete(Rule::Controller)
}

/// Sets a condition; its times change only with its content.
pub(super) fn set(status: &mut DeploymentStatus, now: Time, condition: Condition) {
    let same = Condition::find(&status.conditions, &condition.r#type).is_some_and(|old| {
        (old.status, &old.reason, &old.message) == (condition.status, &condition.reason, &condition.message)
    });
    if !same {
        touch(status, now, condition);
    }
}

/// Sets a condition and always updates its times.
pub(super) fn touch(status: &mut DeploymentStatus, now: Time, condition: Condition) {
    let condition = Condition {
        last_update_time: Some(now),
        last_transition_time: Some(now),
        ..condition
    };
    Condition::set(&mut status.conditions, condition);
}

/// Seconds of a spec as a duration; 0 if they are negative.
pub(super) fn seconds(secs: i32) -> Duration {
    Duration::from_secs(u64::try_from(secs).unwrap_or(0))
}
