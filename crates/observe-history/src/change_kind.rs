//! Decides which changes are worth listing. Runs for every change, so it compares typed fields and leaves diffs to queries.

use serde::{Deserialize, Serialize};
use skep_api::{EventType, Kind, Object, ObjectMeta, Pod, PodPhase};
use skep_state::StateEvent;

use crate::redact;

#[derive(Serialize, Deserialize)]
pub(crate) enum ChangeKind {
    Created,
    /// With the previous version as JSON.
    Changed(String),
    /// The deletion was requested; the object may stay for its grace period.
    Deleted,
    /// A notable change of status, or a warning.
    Observed(String),
}

impl ChangeKind {
    pub(crate) fn of(event: &StateEvent) -> Option<Self> {
        let by_user = event.author.is_some();
        match (event.before.as_deref(), event.after.as_deref()) {
            (None, Some(Object::Event(event))) if event.r#type == EventType::Warning => {
                Some(Self::Observed(format!("{}: {}", event.reason, event.message)))
            }
            _ if is_bookkeeping(event.kind, by_user) => None,
            (None, _) => Some(Self::Created),
            (Some(before), None) if before.meta().is_deleting() => Some(Self::Observed("is gone".to_owned())),
            (Some(_), None) => Some(Self::Deleted),
            (Some(before), Some(after)) => Self::of_update(before, after, by_user),
        }
    }

    fn of_update(before: &Object, after: &Object, by_user: bool) -> Option<Self> {
        if after.meta().is_deleting() && !before.meta().is_deleting() {
            return Some(Self::Deleted);
        }
        let edited = by_user || is_edited(before.meta(), after.meta());
        let changed = || edited.then(|| Self::Changed(redact::previous_document(before, after)));
        observation(before, after).map(Self::Observed).or_else(changed)
    }
}

fn is_bookkeeping(kind: Kind, by_user: bool) -> bool {
    match kind {
        Kind::Event | Kind::Lease => true,
        Kind::Endpoints | Kind::EndpointSlice | Kind::ControllerRevision => !by_user,
        _ => false,
    }
}

fn is_edited(before: &ObjectMeta, after: &ObjectMeta) -> bool {
    before.generation != after.generation || before.labels != after.labels
}

fn observation(before: &Object, after: &Object) -> Option<String> {
    match (before, after) {
        (Object::Pod(before), Object::Pod(after)) => pod_observation(before, after),
        (Object::Node(before), Object::Node(after)) => readiness(before.is_ready(), after.is_ready()),
        _ => None,
    }
}

fn pod_observation(before: &Pod, after: &Pod) -> Option<String> {
    let restarts = |pod: &Pod| -> i64 {
        pod.status
            .container_statuses
            .iter()
            .map(|status| i64::from(status.restart_count))
            .sum()
    };
    let entered = |phase| after.status.phase == phase && before.status.phase != phase;
    if after.metadata.is_deleting() {
        None
    } else if before.spec.node_name != after.spec.node_name {
        Some(format!("scheduled to {}", after.spec.node_name))
    } else if entered(PodPhase::Failed) {
        Some("failed".to_owned())
    } else if entered(PodPhase::Succeeded) {
        Some("succeeded".to_owned())
    } else if restarts(after) > restarts(before) {
        Some(format!("restarted ({} in all)", restarts(after)))
    } else {
        readiness(before.is_ready(), after.is_ready())
    }
}

fn readiness(before: bool, after: bool) -> Option<String> {
    (before != after).then(|| if after { "is ready" } else { "is not ready" }.to_owned())
}
