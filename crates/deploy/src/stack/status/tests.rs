//! The states of services, from built objects.

use skep_api::{Deployment, Object, Resource, Time};
use skep_test_kit::{PodBuilder, daemon_set, deployment, job, pod};

use super::*;

/// An observed Deployment that wants one pod.
fn web(total: i32, updated: i32, available: i32) -> Deployment {
    let mut web = deployment("web", 1).build();
    web.status.observed_generation = 1;
    web.status.replicas = total;
    web.status.updated_replicas = updated;
    web.status.available_replicas = available;
    web
}

fn replica() -> PodBuilder {
    pod("web-1").label(SERVICE, "web")
}

fn state(workload: impl Resource, pod: Option<PodBuilder>) -> String {
    let objects = std::iter::once(workload.into_object()).chain(pod.map(Object::from));
    let items = Vec::from_iter(objects.map(|object| Item::new(object.to_value()).unwrap()));
    let (phase, text) = services(&items)[0].state();
    format!("{phase:?}: {text}")
}

#[test]
fn a_service_runs_once_only_updated_and_available_pods_remain() {
    assert_eq!(state(web(1, 1, 0), None), "Waiting: starting");
    assert_eq!(state(web(2, 1, 2), None), "Waiting: starting");
    assert_eq!(state(web(1, 1, 1), Some(replica().ready())), "Up: running");
}

#[test]
fn a_waiting_service_names_the_obstacle_of_its_pod() {
    let with = |pod| state(web(1, 1, 0), Some(pod));
    assert_eq!(
        with(replica().waiting("ErrImagePull", "no such image")),
        "Waiting: ErrImagePull: no such image"
    );
    assert_eq!(with(replica().running()), "Waiting: waiting for its health check");
    assert_eq!(with(replica().failed(3)), "Waiting: exited with code 3");
}

#[test]
fn a_missed_deadline_counts_only_for_the_current_spec() {
    let mut web = web(1, 1, 0);
    web.status.conditions.push(Condition::new(
        "Progressing",
        ConditionStatus::False,
        "ProgressDeadlineExceeded",
        "too slow",
    ));
    assert_eq!(state(web.clone(), None), "Failed: failed: too slow");
    web.metadata.generation += 1;
    assert_eq!(state(web, None), "Waiting: starting");
}

#[test]
fn a_rollback_is_a_failure_although_the_old_pods_run() {
    let mut web = web(1, 1, 1);
    web.metadata
        .annotations
        .insert(ROLLED_BACK.to_owned(), "after a crash".to_owned());
    assert_eq!(state(web, None), "Failed: rolled back after a crash");
}

#[test]
fn a_job_is_up_with_its_last_completion() {
    let mut job = job("migrate").size(2, 1).build();
    job.status.succeeded = 1;
    assert_eq!(state(job.clone(), None), "Waiting: starting");
    job.status.succeeded = 2;
    assert_eq!(state(job, None), "Up: completed");
}

#[test]
fn a_global_service_without_nodes_is_reported() {
    let mut set = daemon_set("log").build();
    set.status.observed_generation = 1;
    assert_eq!(state(set, None), "Up: no node matches");
}

#[test]
fn unknown_fields_stay_in_the_document() {
    let mut document = web(1, 1, 1).into_object().to_value();
    document["spec"]["fromTheFuture"] = true.into();
    let item = Item::new(document.clone()).unwrap();
    assert_eq!(item.containers().len(), 1);
    assert_eq!(item.object, document);
}

#[test]
fn a_pod_on_a_silent_node_names_that_node() {
    let with = |condition: Condition| {
        let mut pod = replica().node("b").build();
        pod.status.conditions = vec![condition];
        obstacle(&Item::new(pod.into_object().to_value()).unwrap(), None)
    };
    let scheduled = |time| Condition {
        last_transition_time: Some(time),
        ..Condition::new("PodScheduled", ConditionStatus::True, "", "")
    };
    let silent = Some("node b does not answer: see `skep status`".to_owned());
    assert_eq!(with(scheduled(Time::from(jiff::Timestamp::now()))), None);
    assert_eq!(with(scheduled("2020-01-01T00:00:00Z".parse().unwrap())), silent);
    assert_eq!(
        with(Condition::new(
            "Ready",
            ConditionStatus::False,
            "NodeNotReady",
            ""
        )),
        silent
    );
}
