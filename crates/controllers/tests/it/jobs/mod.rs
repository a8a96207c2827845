//! Jobs: how many pods run, when the next one starts, and how jobs end.

mod policies;

use skep_api::{
    Condition, Job, JobSpec, Pod, PodReplacementPolicy, Resource, RestartPolicy, StringMap, well_known,
};
use skep_state::Propagation;
use skep_test_kit::{at, job, pod, start};

use crate::sim::Sim;

/// Type and reason of the condition that ended the job, and the numbers of pods that succeeded and failed.
fn end(sim: &Sim) -> String {
    let job = sim.get::<Job>("sum");
    let end = job.end().map(|end| format!("{} {}", end.r#type, end.reason));
    let status = &job.status;
    format!(
        "{}, {} + {}",
        end.unwrap_or_else(|| "runs".to_owned()),
        status.succeeded,
        status.failed
    )
}

/// Seconds from the start of the test at which the job's pods were created.
fn created(sim: &Sim) -> Vec<u64> {
    let times = sim
        .pods()
        .into_iter()
        .map(|pod| pod.metadata.creation_timestamp.unwrap());
    let mut times: Vec<u64> = times.map(|time| time.since(start()).as_secs()).collect();
    times.sort_unstable();
    times
}

fn active(sim: &Sim) -> Vec<&Pod> {
    let pods = sim.pods().into_iter();
    pods.filter(|pod| !pod.is_terminal() && !pod.metadata.is_deleting())
        .collect()
}

fn per_index(spec: &mut JobSpec) {
    (spec.backoff_limit, spec.backoff_limit_per_index) = (Some(i32::MAX), Some(1));
}

#[test]
fn no_more_pods_run_than_are_still_needed() {
    let mut sim = Sim::new();
    sim.invariant = Some(Box::new(|state| {
        let running = state.list::<Pod>(None).filter(|pod| !pod.is_terminal()).count();
        assert!(running <= 3, "{running} pods at the same time");
    }));
    sim.create(job("sum").size(7, 3).image("exits:0"));
    sim.advance(60);
    assert_eq!(end(&sim), "Complete CompletionsReached, 7 + 0");
    assert_eq!(sim.pods().len(), 7);
    assert!(sim.get::<Job>("sum").status.completion_time.is_some());
}

#[test]
fn a_work_queue_is_done_when_one_pod_has_succeeded_and_all_have_ended() {
    let mut sim = Sim::new();
    sim.create(job("sum").with(|spec| (spec.completions, spec.parallelism) = (None, Some(3))));
    sim.advance(10);
    let names: Vec<String> = active(&sim)
        .into_iter()
        .map(Resource::key)
        .map(|key| key.name)
        .collect();
    assert_eq!(names.len(), 3);
    for (name, left) in names.iter().zip([2, 1, 0]) {
        assert_eq!(end(&sim), format!("runs, {} + 0", 2 - left));
        sim.status::<Pod>(name, |pod| pod.status.phase = skep_api::PodPhase::Succeeded);
        sim.advance(10);
        assert_eq!(active(&sim).len(), left);
    }
    assert_eq!(end(&sim), "Complete CompletionsReached, 3 + 0");
}

#[test]
fn failed_pods_are_replaced_after_longer_and_longer_pauses_up_to_the_limit() {
    let mut sim = Sim::new();
    sim.create(
        job("sum")
            .image("exits:1")
            .with(|spec| spec.backoff_limit = Some(3)),
    );
    sim.advance(600);
    assert_eq!(end(&sim), "Failed BackoffLimitExceeded, 0 + 4");
    assert_eq!(
        created(&sim),
        [0, 12, 34, 76],
        "10, 20 and 40 s after the end of the one before"
    );
}

#[test]
fn every_index_has_one_pod_that_knows_it() {
    let mut sim = Sim::new();
    sim.create(job("sum").size(5, 2).indexed());
    sim.advance(5);
    let pods = active(&sim);
    let facts = |pod: &&Pod| {
        (
            pod.spec.hostname.clone(),
            pod.metadata.labels[well_known::COMPLETION_INDEX].clone(),
        )
    };
    assert_eq!(
        pods.iter().map(facts).collect::<Vec<_>>(),
        [("sum-0".into(), "0".into()), ("sum-1".into(), "1".into())]
    );
    assert!(pods[0].metadata.name.starts_with("sum-0-"));
    let variable = &pods[0].spec.containers[0].env[0];
    assert_eq!(variable.name, "JOB_COMPLETION_INDEX");
    sim.edit::<Job>("sum", |job| job.spec.parallelism = Some(1));
    sim.advance(5);
    assert_eq!(
        active(&sim)[0].spec.hostname,
        "sum-0",
        "the highest index goes first"
    );
}

#[test]
fn an_index_fails_on_its_own_and_the_others_run_on() {
    let mut sim = Sim::new();
    sim.create(job("sum").size(5, 5).indexed().image("exits:1@3").with(per_index));
    sim.advance(5);
    let status = sim.get::<Job>("sum").status;
    assert_eq!(
        (status.completed_indexes.as_str(), status.retried_indexes.len()),
        ("0-2,4", 1)
    );
    sim.advance(60);
    assert_eq!(end(&sim), "Failed FailedIndexes, 4 + 2");
    let status = sim.get::<Job>("sum").status;
    assert_eq!(
        (status.failed_indexes.as_str(), status.retried_indexes.len()),
        ("3", 0)
    );
    assert_eq!(created(&sim), [0, 0, 0, 0, 0, 12]);
}

#[test]
fn too_many_failed_indexes_end_the_job_early() {
    let mut sim = Sim::new();
    let job = job("sum").size(9, 3).indexed().image("exits:1").with(per_index);
    sim.create(job.with(|spec| spec.max_failed_indexes = Some(2)));
    sim.advance(60);
    assert_eq!(end(&sim), "Failed MaxFailedIndexesExceeded, 0 + 12");
}

#[test]
fn a_deadline_stops_the_pods_and_keeps_their_logs() {
    let mut sim = Sim::new();
    sim.create(
        job("sum")
            .size(2, 2)
            .with(|spec| spec.active_deadline_seconds = Some(30)),
    );
    sim.advance(29);
    assert_eq!(end(&sim), "runs, 0 + 0");
    sim.advance(2);
    let stopped = active(&sim)
        .iter()
        .all(|pod| pod.spec.active_deadline_seconds == Some(1));
    assert!(stopped && active(&sim).len() == 2);
    assert!(
        sim.get::<Job>("sum").end().is_none(),
        "not before all pods have ended"
    );
    for name in sim
        .pods()
        .iter()
        .map(|pod| pod.metadata.name.clone())
        .collect::<Vec<_>>()
    {
        sim.status::<Pod>(&name, |pod| pod.status.phase = skep_api::PodPhase::Failed);
    }
    sim.settle();
    assert_eq!(end(&sim), "Failed DeadlineExceeded, 0 + 2");
}

#[test]
fn failures_of_containers_count_towards_the_limit_and_the_last_retry_runs_to_its_end() {
    let mut sim = Sim::new();
    sim.create(job("sum").with(|spec| {
        spec.template.spec.restart_policy = RestartPolicy::OnFailure;
        spec.backoff_limit = Some(3);
    }));
    sim.advance(5);
    let Pod { metadata, spec, .. } = sim.pods()[0].clone();
    sim.kubelet.dead.insert(spec.node_name.clone());
    let target =
        |sim: &Sim| Condition::find(&sim.get::<Job>("sum").status.conditions, "FailureTarget").cloned();
    sim.status::<Pod>(&metadata.name, |pod| {
        pod.status.container_statuses[0].restart_count = 3;
    });
    sim.settle();
    assert_eq!(target(&sim), None);
    sim.status::<Pod>(&metadata.name, |pod| {
        let status = &mut pod.status.container_statuses[0];
        status.state.running = None;
        status.state.waiting.get_or_insert_default();
        status.last_state.terminated.get_or_insert_default().exit_code = 1;
    });
    sim.settle();
    assert_eq!(
        target(&sim).unwrap().message,
        "Job has reached the specified backoff limit: containers have failed 4 times, and backoffLimit is 3"
    );
}

#[test]
fn a_suspended_job_has_no_pods_and_its_deadline_begins_again() {
    let mut sim = Sim::new();
    sim.create(
        job("sum")
            .size(2, 2)
            .with(|spec| spec.active_deadline_seconds = Some(60)),
    );
    sim.advance(50);
    sim.edit::<Job>("sum", |job| job.spec.suspend = Some(true));
    sim.advance(50);
    let status = sim.get::<Job>("sum").status;
    assert_eq!((sim.pods().len(), status.start_time, status.failed), (0, None, 0));
    sim.edit::<Job>("sum", |job| job.spec.suspend = None);
    sim.advance(50);
    assert_eq!(active(&sim).len(), 2);
    assert_eq!(sim.get::<Job>("sum").status.start_time, Some(at(100)));
    let reasons: Vec<_> = sim.notes.iter().map(|note| note.reason.as_str()).collect();
    assert!(reasons.contains(&"Suspended") && reasons.contains(&"Resumed"));
}

#[test]
fn a_deleted_pod_is_replaced_early_or_once_it_has_ended() {
    for (policy, expected) in [
        (PodReplacementPolicy::TerminatingOrFailed, (1, 1)),
        (PodReplacementPolicy::Failed, (0, 1)),
    ] {
        let mut sim = Sim::new();
        sim.create(job("sum").with(|spec| spec.pod_replacement_policy = Some(policy)));
        sim.advance(5);
        let name = active(&sim)[0].metadata.name.clone();
        sim.kubelet.dead.insert(active(&sim)[0].spec.node_name.clone());
        sim.delete::<Pod>(&name, Propagation::Background);
        sim.advance(11);
        let terminating = sim.get::<Job>("sum").status.terminating;
        assert_eq!((active(&sim).len(), terminating), expected, "{policy:?}");
    }
}

#[test]
fn a_job_is_deleted_some_time_after_its_end_with_its_pods() {
    let mut sim = Sim::new();
    sim.create(
        job("sum")
            .image("exits:0")
            .with(|spec| spec.ttl_seconds_after_finished = Some(30)),
    );
    sim.advance(31);
    assert_eq!(sim.pods().len(), 1);
    sim.advance(5);
    assert_eq!((sim.find::<Job>("sum"), sim.pods().len()), (None, 0));
}

#[test]
fn a_clock_that_jumps_past_the_end_of_a_job_s_ttl_has_to_stay_for_an_hour() {
    let mut sim = Sim::new();
    let sum = job("sum").image("exits:0");
    sim.create(sum.with(|spec| spec.ttl_seconds_after_finished = Some(86_400)));
    sim.advance(30);
    sim.set_clock(400 * 86_400);
    sim.advance(3500);
    assert!(sim.find::<Job>("sum").is_some());
    sim.advance(200);
    assert_eq!(sim.find::<Job>("sum"), None);
}

#[test]
fn pods_of_a_deleted_job_are_let_go() {
    for (propagation, left) in [
        (Propagation::Background, 0),
        (Propagation::Foreground, 0),
        (Propagation::Orphan, 2),
    ] {
        let mut sim = Sim::new();
        sim.create(job("sum").size(2, 2));
        sim.advance(5);
        sim.delete::<Job>("sum", propagation);
        sim.advance(10);
        assert_eq!(
            (sim.find::<Job>("sum"), sim.pods().len()),
            (None, left),
            "{propagation:?}"
        );
        assert!(sim.pods().iter().all(|pod| pod.metadata.finalizers.is_empty()));
    }
}

#[test]
fn a_pod_that_cannot_be_created_is_tried_again() {
    let mut sim = Sim::new();
    sim.create(job("sum").with(|spec| spec.template.spec.priority_class_name = "none".into()));
    sim.advance(25);
    let status = sim.get::<Job>("sum").status;
    let why = &Condition::find(&status.conditions, "ReplicaFailure")
        .unwrap()
        .message;
    assert!(why.contains("priorityClassName"), "{why}");
    assert_eq!(
        sim.notes
            .iter()
            .filter(|note| note.reason == "FailedCreate")
            .count(),
        1
    );
}

#[test]
fn a_job_with_its_own_selector_adopts_and_releases_pods() {
    let mut sim = Sim::new();
    sim.create(pod("lost").label("app", "sum").node("a").ready());
    sim.create(job("sum").size(2, 2).with(|spec| {
        let labels: StringMap = [("app".to_owned(), "sum".to_owned())].into();
        spec.manual_selector = Some(true);
        spec.selector.match_labels = labels.clone();
        spec.template.metadata.labels = labels;
    }));
    sim.advance(5);
    assert_eq!(active(&sim).len(), 2, "one is adopted, one created");
    let lost = sim.get::<Pod>("lost");
    assert_eq!(lost.metadata.finalizers, [well_known::JOB_TRACKING]);
    sim.edit::<Pod>("lost", |pod| drop(pod.metadata.labels.remove("app")));
    sim.advance(5);
    let lost = sim.get::<Pod>("lost");
    assert!(lost.metadata.owner_references.is_empty() && lost.metadata.finalizers.is_empty());
    assert_eq!((active(&sim).len(), sim.get::<Job>("sum").status.failed), (3, 0));
}
