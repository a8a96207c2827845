//! The findings about workloads and their pods, whoever owns them.

use std::{collections::BTreeSet, time::Duration};

use skep_api::{
    Condition, ConditionStatus, CronJob, Deployment, Job, Kind, Namespace, Node, Object, ObjectKey,
    ObjectMeta, Pod, PodPhase, Resource, ResourceHealthStatus, Time,
    duration::human,
    health::Health,
    rollout,
    stack::{Ending, SERVICE, STACK, unready_since},
};
use skep_net_plan::attachment::ATTACHED;
use skep_observe_metrics::summary::{is_failing, is_suspended};
use skep_state::State;

use super::{Findings, describe, failing};
use crate::{
    Code, Subject,
    obstacle::{pod_obstacle, relapse, workload_of, workload_problem},
};

/// A workload counts as starting for this long.
const WORKLOAD_START: Duration = Duration::from_mins(5);

/// A pod may take this long to get ready.
const POD_START: Duration = Duration::from_mins(3);

/// A pod that has been ready may be unready this long, as for a restart.
const POD_UNREADY_MAX: Duration = Duration::from_secs(20);

/// For the end of a pod after its grace period, and for the start of a Job after its time.
const DELAY_MAX: Duration = Duration::from_mins(5);

/// A Job that runs may hold up the next one of its CronJob this long.
const OVERLAP_MAX: Duration = Duration::from_hours(24);

/// Above the grace periods of most pods.
const NAMESPACE_DELETION_MAX: Duration = Duration::from_mins(15);

pub(super) fn judge(findings: &mut Findings, state: &State, now: Time) {
    replicated(findings, state, now);
    state
        .list(None)
        .for_each(|one| cron_job(findings, state, one, now));
    state.list(None).for_each(|one| namespace(findings, one, now));
    // One finding for a workload, however many pods it has.
    let mut reported = BTreeSet::from_iter(findings.0.iter().filter_map(|finding| finding.object.clone()));
    for pod in state.list::<Pod>(None) {
        hardware(findings, pod);
        let Some((code, problem, remedy)) = pod_problem(state, pod, now) else {
            continue;
        };
        let (kind, key) = workload_of(state, pod);
        if reported.insert((kind, key.clone())) {
            let problem = match (code, kind) {
                _ if let Some((stack, service)) = service_of(&pod.metadata) => {
                    format!("service {service} of stack {stack}: {problem}")
                }
                (Code::ContainerCrashing, _) | (_, Kind::Pod) => format!("{kind} {key}: {problem}"),
                _ => format!("{kind} {key}: pod {}: {problem}", pod.metadata.name),
            };
            findings
                .add(code, Subject::Object(kind, key), problem, remedy)
                .on(&pod.spec.node_name);
        }
    }
}

fn replicated(findings: &mut Findings, state: &State, now: Time) {
    // These wait for another service, whose finding is their cause.
    let mut gated = Findings(Vec::new());
    for kind in [Kind::Deployment, Kind::StatefulSet, Kind::DaemonSet] {
        for object in state.objects(kind, None).filter(|object| is_failing(object)) {
            let key = object.key();
            let (problem, pod) = workload_problem(state, object, now);
            let problem = match service_of(object.meta()) {
                Some((stack, service)) => format!(
                    "service {service} of stack {stack}: {}",
                    pod.map_or(problem, |pod| pod_obstacle(pod, now))
                ),
                None => format!("{kind} {key}: {problem}"),
            };
            let remedy = stack_remedy(object.meta()).unwrap_or_else(|| {
                pod.map_or_else(
                    || describe(kind.plural(), &key),
                    |pod| describe("pod", &pod.key()),
                )
            });
            let is_gated = pod.is_some_and(|pod| !pod.spec.scheduling_gates.is_empty());
            let list = if is_gated { &mut gated } else { &mut *findings };
            let finding = list.add(
                workload_code(object, pod, now),
                Subject::Object(kind, key),
                problem,
                remedy,
            );
            finding.on(pod.map_or("", |pod| &pod.spec.node_name));
        }
    }
    findings.0.extend(gated.0);
}

/// The stack and the service of a workload or pod. Labels are claims, but a stack is only ever in the namespace of its name.
fn service_of(meta: &ObjectMeta) -> Option<(&str, &str)> {
    let stack = meta.labels.get(STACK).filter(|stack| **stack == meta.namespace)?;
    Some((stack, meta.labels.get(SERVICE)?))
}

fn stack_remedy(meta: &ObjectMeta) -> Option<String> {
    let (stack, service) = service_of(meta)?;
    Some(format!(
        "skep stack ps {stack}; skep stack logs {stack} {service}"
    ))
}

/// A Deployment says whether it is rolling out, which with `Recreate` takes all its pods. For other kinds, only their age tells,
/// or a pod that has been ready.
fn workload_code(workload: &Object, unready: Option<&Pod>, now: Time) -> Code {
    let progressing = Deployment::from_object(workload)
        .and_then(|one| Condition::find(&one.status.conditions, "Progressing"));
    let has_served = progressing.is_some_and(|condition| condition.reason == "NewReplicaSetAvailable")
        || unready.and_then(unready_since).is_some();
    let rolling = progressing.filter(|condition| condition.status == ConditionStatus::True);
    let began = rolling
        .and_then(|condition| condition.last_update_time)
        .max(workload.meta().creation_timestamp);
    let is_young = began.is_some_and(|began| now.since(began) < WORKLOAD_START);
    match workload.availability() {
        Some((0, _)) if unready.is_some_and(cannot_start) => Code::WorkloadDown,
        _ if is_young && !has_served && workload.health() != Health::Failed => Code::WorkloadStarting,
        Some((0, _)) => Code::WorkloadDown,
        _ => Code::WorkloadDegraded,
    }
}

/// True if the pod keeps crashing, or cannot get its image or its second interface.
fn cannot_start(pod: &Pod) -> bool {
    let status = &pod.status;
    let containers = status
        .init_container_statuses
        .iter()
        .chain(&status.container_statuses);
    let mut waiting = containers.filter_map(|container| container.state.waiting.as_ref());
    rollout::has_failed(pod)
        // The reason between two back-offs, which must not end the finding.
        || waiting.any(|waiting| waiting.reason == "ErrImagePull")
        || failing(&status.conditions, ATTACHED).is_some()
}

fn pod_problem(state: &State, pod: &Pod, now: Time) -> Option<(Code, String, String)> {
    let remedy = || stack_remedy(&pod.metadata).unwrap_or_else(|| describe("pod", &pod.key()));
    if let Some(deadline) = pod.metadata.deletion_timestamp {
        let is_late = pod.status.phase == PodPhase::Running && now.since(deadline) > DELAY_MAX;
        let node = state.get::<Node>(&ObjectKey::cluster(&pod.spec.node_name))?;
        return (is_late && node.is_ready()).then(|| {
            let problem = format!("it should have stopped {} ago", human(now.since(deadline)));
            (Code::PodNotStopping, problem, remedy())
        });
    }
    if (pod.metadata.controller().is_none() && rollout::has_failed(pod)) || is_late(pod, now) {
        return Some((Code::PodNotReady, pod_obstacle(pod, now), remedy()));
    }
    // Between its crashes, a workload has all its pods.
    let (container, how) = relapse(pod, now)?;
    Some((
        Code::ContainerCrashing,
        format!("container {container} runs again, but keeps crashing: {how}"),
        stack_remedy(&pod.metadata).unwrap_or_else(|| {
            format!(
                "skep logs {} -c {container} --previous -n {}",
                pod.metadata.name, pod.metadata.namespace
            )
        }),
    ))
}

/// True if the pod should be ready by now. Gates and shutdowns hold it back on purpose.
fn is_late(pod: &Pod, now: Time) -> bool {
    let is_held = !pod.spec.scheduling_gates.is_empty() || is_suspended(pod);
    if pod.is_ready() || pod.is_terminal() || is_held || Ending::of(pod) == Some(Ending::Completed) {
        return false;
    }
    let is_old = pod
        .metadata
        .creation_timestamp
        .is_some_and(|created| now.since(created) > POD_START);
    unready_since(pod).map_or(is_old, |unready| now.since(unready) > POD_UNREADY_MAX)
}

/// A pod stays ready when it loses a device, a second interface or its lease.
fn hardware(findings: &mut Findings, pod: &Pod) {
    let node = &pod.spec.node_name;
    let containers = pod.status.container_statuses.iter();
    let mut allocated = containers.flat_map(|status| &status.allocated_resources_status);
    let failed = allocated.find(|one| {
        one.resources
            .iter()
            .any(|device| device.health == ResourceHealthStatus::Unhealthy)
    });
    if let Some(resource) = failed.filter(|_| !pod.is_terminal() && !pod.metadata.is_deleting()) {
        let problem = format!(
            "Pod {}: its {} is unplugged or unhealthy",
            pod.key(),
            resource.name
        );
        let remedy = format!("check the hardware, and its plug-in: skep describe node {node}");
        findings
            .add(Code::PodDeviceFailing, pod, problem, remedy)
            .on(node);
    }
    if let Some(lost) = failing(&pod.status.conditions, ATTACHED).filter(|_| pod.is_ready()) {
        let problem = format!("Pod {}: {}", pod.key(), lost.message);
        let finding = findings.add(Code::PodInterfaceLost, pod, problem, describe("pod", &pod.key()));
        finding.on(node).began(lost.last_transition_time);
    }
}

fn namespace(findings: &mut Findings, namespace: &Namespace, now: Time) {
    let deleted = namespace.metadata.deletion_timestamp;
    let Some(deleted) = deleted.filter(|deleted| now.since(*deleted) > NAMESPACE_DELETION_MAX) else {
        return;
    };
    let messages = namespace.status.conditions.iter().map(|one| one.message.as_str());
    let finalizers = namespace
        .metadata
        .finalizers
        .iter()
        .chain(&namespace.spec.finalizers);
    let why = match Vec::from_iter(messages.filter(|message| !message.is_empty())) {
        none if none.is_empty() => format!(
            "it has the finalizers {}",
            Vec::from_iter(finalizers.cloned()).join(", ")
        ),
        messages => messages.join("; "),
    };
    let key = namespace.key();
    let problem = format!(
        "Namespace {key} was deleted {} ago: {why}",
        human(now.since(deleted))
    );
    findings
        .add(
            Code::NamespaceNotDeleted,
            namespace,
            problem,
            describe("namespace", &key),
        )
        .began(Some(deleted));
}

fn cron_job(findings: &mut Findings, state: &State, cron: &CronJob, now: Time) {
    if cron.spec.suspend || cron.metadata.is_deleting() {
        return;
    }
    let key = cron.key();
    if let Some(due) = missed_run(cron, now) {
        let problem = format!("CronJob {key}: a run is {} overdue", human(now.since(due)));
        findings
            .add(Code::CronJobOverdue, cron, problem, describe("cronjob", &key))
            .began(Some(due));
        return;
    }
    // While the next Job runs, the last one that has ended still counts.
    let jobs = state
        .owned_by(&cron.metadata.uid)
        .filter_map(|job| Job::from_object(job));
    let ended = jobs.filter(|job| job.metadata.namespace == key.namespace && job.end().is_some());
    let latest = ended.max_by_key(|job| job.metadata.creation_timestamp);
    let is_superseded = |job: &Job| cron.status.last_successful_time > job.metadata.creation_timestamp;
    let has_failed = |job: &Job| Condition::is_true(&job.status.conditions, Job::FAILED);
    if let Some(job) = latest.filter(|job| has_failed(job) && !is_superseded(job)) {
        let problem = format!("CronJob {key}: its Job {} has failed", job.metadata.name);
        findings.add(Code::CronJobFailing, cron, problem, describe("job", &job.key()));
    }
}

fn missed_run(cron: &CronJob, now: Time) -> Option<Time> {
    let status = &cron.status;
    let last = [
        status.last_schedule_time,
        status.scheduled_from,
        cron.metadata.creation_timestamp,
    ];
    let last = last.into_iter().max()??;
    let due = cron.spec.parsed().ok()?.next(last, last)?;
    let allowed = if status.active.is_empty() {
        DELAY_MAX
    } else {
        OVERLAP_MAX
    };
    (now.since(due) > allowed).then_some(due)
}
