//! The leader's clock is a year ahead for a while, and is then corrected: the times that it has left behind stop nothing.

use skep_api::{
    Condition, ConditionStatus, CronJob, Deployment, Event, Job, NodePool, Pod, PodDisruptionBudget,
    StatefulSet, Time,
};
use skep_controllers::{Settings, node_autoscaler::NodeAutoscaler};
use skep_test_kit::{at, cron_job, deployment, job, start, stateful_set};

use crate::sim::{Sim, manifest};

const YEAR: u64 = 365 * 24 * 3600;

fn ahead() -> Sim {
    let mut sim = Sim::new();
    sim.set_clock(YEAR);
    sim
}

#[test]
fn jobs_and_events_from_the_future_make_room_for_real_ones() {
    let mut sim = ahead();
    sim.create(cron_job("sum", "* * * * *").image("exits:0"));
    sim.advance(5 * 60 + 30);
    sim.correct_clock();
    sim.advance(5 * 60);
    let is_real = |time: Option<Time>| time.is_some_and(|time| time <= sim.now);
    let jobs = sim.state.list::<Job>(None);
    let jobs = Vec::from_iter(jobs.map(|job| is_real(job.metadata.creation_timestamp)));
    assert_eq!(jobs, [true; 3]);
    assert!(is_real(sim.get::<CronJob>("sum").status.last_successful_time));
    let mut events = sim.state.list::<Event>(None);
    assert!(events.all(|event| is_real(event.metadata.creation_timestamp)));
}

#[test]
fn the_deadline_of_a_job_starts_over() {
    let mut sim = ahead();
    sim.create(job("long").with(|spec| spec.active_deadline_seconds = Some(100)));
    sim.advance(50);
    sim.correct_clock();
    let mut fails_after = |secs| {
        sim.advance(secs);
        Condition::is_true(&sim.get::<Job>("long").status.conditions, "FailureTarget")
    };
    assert!(!fails_after(90));
    assert!(fails_after(20));
}

#[test]
fn the_deadline_of_a_rollout_starts_over() {
    let mut sim = ahead();
    sim.create(deployment("web", 1).cpu("1000"));
    sim.advance(50);
    sim.correct_clock();
    let mut reason_after = |secs| {
        sim.advance(secs);
        let conditions = sim.get::<Deployment>("web").status.conditions;
        Condition::find(&conditions, "Progressing")
            .unwrap()
            .reason
            .clone()
    };
    assert_ne!(reason_after(590), "ProgressDeadlineExceeded");
    assert_eq!(reason_after(20), "ProgressDeadlineExceeded");
}

#[test]
fn an_update_does_not_wait_for_a_pod_that_fell_ill_in_the_future() {
    let mut sim = Sim::new();
    sim.create(stateful_set("web", 2).image("v1"));
    sim.advance(10);
    sim.status::<Pod>("web-0", |pod| {
        let mut unready = Condition::new("Ready", ConditionStatus::False, "", "");
        unready.last_transition_time = Some(at(YEAR));
        Condition::set(&mut pod.status.conditions, unready);
        pod.status.start_time = Some(start());
    });
    sim.edit::<StatefulSet>("web", |web| {
        web.spec.template.spec.containers[0].image = "v2".to_owned();
    });
    sim.advance(90);
    assert!(sim.pods().iter().all(|pod| pod.spec.containers[0].image == "v2"));
}

#[test]
fn an_eviction_that_was_granted_in_the_future_takes_nothing_from_a_budget() {
    let mut sim = Sim::new();
    sim.create(stateful_set("web", 1));
    sim.create(manifest(
        "{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: all}, spec: {maxUnavailable: 1, selector: {}}}",
    ));
    sim.advance(10);
    sim.status::<PodDisruptionBudget>("all", |budget| {
        budget.status.disrupted_pods.insert("web-0".to_owned(), at(YEAR));
    });
    sim.advance(130);
    assert_eq!(
        sim.get::<PodDisruptionBudget>("all").status.disruptions_allowed,
        1
    );
}

#[test]
fn a_zone_does_not_back_off_until_next_year() {
    let mut sim = Sim::new();
    sim.create(manifest(
        "{apiVersion: skep.io/v1, kind: NodePool, metadata: {name: batch},
        spec: {maxPerZone: 3, autoscaling: {provider: cloud, resources: {cpu: 2, memory: 4Gi}}}}",
    ));
    sim.status::<NodePool>("batch", |pool| {
        pool.status.back_off("", "sold out".to_owned(), at(YEAR));
    });
    let autoscaler = NodeAutoscaler {
        state: &sim.state,
        settings: &Settings::default(),
        now: sim.now,
        observed_since: sim.now,
        wakes: &|_| false,
    };
    for change in autoscaler.advance().into_iter().flat_map(|one| one.changes) {
        sim.propose(change).unwrap();
    }
    assert_eq!(sim.get::<NodePool>("batch").status.backoffs, []);
}
