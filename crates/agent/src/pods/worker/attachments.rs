//! Second interfaces: no container starts without them, and the pod's status reports them.

use skep_agent_node::clock;
use skep_agent_runtime::RuntimeError;
use skep_api::{Condition, ConditionStatus, PodStatus};
use skep_net_daemon::AttachmentState;
use skep_net_plan::attachment::{ATTACHED, Assignment};

use super::{connect, job::Job, outcome::Problem};

/// The reason of a container that waits for a second interface.
pub(super) const REASON: &str = "FailedAttachNetwork";

/// Returns once the pod's holder has all second interfaces.
pub(super) async fn wait(job: &Job) -> Result<(), Problem> {
    let pod = &job.desired.pod;
    if Assignment::of(pod).is_none() {
        return Ok(());
    }
    connect_holder(job)
        .await
        .map_err(|error| Problem::engine(REASON, &error))?;
    let attached = job
        .executor
        .network
        .netd
        .attachments
        .wait(&pod.metadata.uid)
        .await;
    attached.map_err(|message| {
        job.emit_event("", true, REASON, message.clone());
        Problem::new(REASON, message)
    })
}

/// Adds the condition for netd's report. Without a report, as after the agent's start, the reported condition stays.
pub(super) fn add_condition(status: &mut PodStatus, reported: &PodStatus, state: Option<AttachmentState>) {
    let known = Condition::find(&reported.conditions, ATTACHED);
    let new = state.map(|state| {
        let mut condition = match state {
            Ok(interfaces) => Condition::new(
                ATTACHED,
                ConditionStatus::True,
                "",
                serde_json::json!(interfaces).to_string(),
            ),
            Err(message) => Condition::new(ATTACHED, ConditionStatus::False, REASON, message),
        };
        let since = known
            .filter(|known| known.status == condition.status)
            .and_then(|known| known.last_transition_time);
        condition.last_transition_time = since.or(Some(clock::now().whole_secs()));
        condition
    });
    status.conditions.retain(|condition| condition.r#type != ATTACHED);
    status.conditions.extend(new.or_else(|| known.cloned()));
}

/// After the agent's start, a container may be due before its holder is connected again.
async fn connect_holder(job: &Job) -> Result<(), RuntimeError> {
    let Some(id) = &job.holder else { return Ok(()) };
    match job.executor.runtime.container(id).await? {
        Some(holder) => connect::connect(&job.executor.connector, &job.desired.pod, &holder).await,
        None => Ok(()),
    }
}
