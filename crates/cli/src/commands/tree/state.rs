//! The state of an object in a few words.

use skep_api::{
    Condition, Object, Pod, PodPhase,
    rollout::{self, RolloutPhase, RolloutStatus},
};

/// `owner` is the rollout of the object's owner, in which a revision has a role.
pub(super) fn of(object: &Object, owner: Option<&RolloutStatus>) -> String {
    let mut parts = Vec::from_iter(counts(object));
    if let Some(status) = owner {
        let roles = [
            (&status.revision, "current"),
            (&status.stable_revision, "stable"),
            (&status.serving_revision, "serving"),
        ];
        let roles = roles.into_iter().filter(|(name, _)| **name == object.meta().name);
        parts.extend(roles.map(|(_, role)| role.to_owned()));
    }
    if let Some(status) = object
        .rollout()
        .filter(|status| status.phase != RolloutPhase::Complete)
    {
        parts.push(format!("{:?}", status.phase));
        parts.extend(Some(status.message.clone()).filter(|message| !message.is_empty()));
    }
    let rolled_back = object.meta().annotations.get(rollout::ROLLED_BACK);
    parts.extend(rolled_back.map(|why| format!("rolled back {why}")));
    parts.join(", ")
}

fn counts(object: &Object) -> Option<String> {
    let ready = |ready: i32, wanted: i32| format!("{ready}/{wanted} ready");
    Some(match object {
        Object::Pod(pod) => of_pod(pod),
        _ if object.meta().is_deleting() => "terminating".to_owned(),
        Object::Deployment(deployment) => ready(deployment.status.ready_replicas, deployment.spec.replicas),
        Object::ReplicaSet(set) => ready(set.status.ready_replicas, set.spec.replicas),
        Object::ReplicationController(set) => ready(set.status.ready_replicas, set.spec.replicas),
        Object::StatefulSet(set) => ready(set.status.ready_replicas, set.spec.replicas),
        Object::DaemonSet(set) => ready(set.status.number_ready, set.status.desired_number_scheduled),
        Object::ControllerRevision(revision) => format!("revision {}", revision.revision),
        Object::Job(job) => match job.end() {
            Some(end) => end.r#type.to_lowercase(),
            None => format!("{} active, {} succeeded", job.status.active, job.status.succeeded),
        },
        Object::CronJob(cron_job) => format!("{} active", cron_job.status.active.len()),
        Object::EndpointSlice(slice) => {
            let ready = slice
                .endpoints
                .iter()
                .filter(|endpoint| endpoint.conditions.is_ready());
            format!("{}/{} ready", ready.count(), slice.endpoints.len())
        }
        Object::Certificate(certificate) => readiness(&certificate.status.conditions)?,
        Object::ExternalSecret(external) => readiness(&external.status.conditions)?,
        Object::SealedSecret(sealed) => readiness(&sealed.status.conditions)?,
        _ => return None,
    })
}

fn readiness(conditions: &[Condition]) -> Option<String> {
    Some(Condition::find(conditions, "Ready")?.message.clone())
}

/// Where the pod runs, or why it does not.
pub(crate) fn of_pod(pod: &Pod) -> String {
    let node = &pod.spec.node_name;
    match pod.status.phase {
        _ if pod.metadata.is_deleting() => "terminating".to_owned(),
        PodPhase::Succeeded => "succeeded".to_owned(),
        PodPhase::Failed if !pod.status.reason.is_empty() => format!("failed: {}", pod.status.reason),
        _ if pod.is_ready() => format!("ready on {node}"),
        _ => rollout::problem(pod).replace(char::is_control, " "),
    }
}
