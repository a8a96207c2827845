//! Cron jobs: each run starts once, also after nights without a cluster and with a new leader.

use skep_api::{ConcurrencyPolicy, CronJob, Job, Pod, PodPhase, Time};
use skep_state::Propagation;
use skep_test_kit::{cron_job, job, start};

use crate::sim::Sim;

const HOUR: u64 = 3600;

/// Minutes from the start of the test for which jobs were started, by their names.
fn runs(sim: &Sim) -> Vec<i64> {
    let first = start().as_millis() / 60_000;
    let jobs = sim.state.list::<Job>(None);
    let minutes = jobs.filter_map(|job| job.metadata.name.strip_prefix("sum-")?.parse::<i64>().ok());
    minutes.map(|minute| minute - first).collect()
}

/// Lets all pods that run succeed.
fn finish(sim: &mut Sim) {
    let names: Vec<String> = sim.pods().iter().map(|pod| pod.metadata.name.clone()).collect();
    for name in names {
        sim.status::<Pod>(&name, |pod| pod.status.phase = PodPhase::Succeeded);
    }
    sim.settle();
}

#[test]
fn a_job_starts_at_each_time_and_the_last_ones_are_kept() {
    let mut sim = Sim::new();
    sim.create(cron_job("sum", "*/10 * * * *").image("exits:0"));
    sim.advance(10 * 60 - 1);
    assert!(runs(&sim).is_empty());
    sim.advance(1);
    assert_eq!(runs(&sim), [10]);
    assert_eq!(sim.get::<CronJob>("sum").status.active.len(), 1);
    sim.advance(HOUR + 5);
    assert_eq!(runs(&sim), [50, 60, 70], "three jobs that succeeded are kept");
    let status = sim.get::<CronJob>("sum").status;
    assert_eq!(
        (status.active.len(), status.last_schedule_time),
        (0, Some(Time::from_millis(start().as_millis() + 4_200_000)))
    );
    assert!(status.last_successful_time > status.last_schedule_time);
}

#[test]
fn after_a_night_off_the_last_missed_run_starts_once() {
    let mut sim = Sim::new();
    sim.create(cron_job("sum", "* * * * *").with(|spec| spec.successful_jobs_history_limit = 1000));
    sim.advance(60);
    sim.set_clock(8 * HOUR);
    sim.settle();
    assert_eq!(runs(&sim), [1, 481]);
    sim.new_leader();
    sim.advance(59);
    assert_eq!(runs(&sim), [1, 481]);
}

#[test]
fn a_run_that_is_too_late_does_not_start() {
    let mut sim = Sim::new();
    sim.create(cron_job("sum", "0 * * * *").with(|spec| spec.starting_deadline_seconds = Some(60)));
    sim.set_clock(HOUR + 120);
    sim.settle();
    assert!(runs(&sim).is_empty());
    assert_eq!(
        sim.notes
            .iter()
            .filter(|note| note.reason == "MissSchedule")
            .count(),
        1
    );
    sim.set_clock(HOUR - 100);
    sim.settle();
    assert_eq!(runs(&sim), [120], "20 seconds late");
}

#[test]
fn a_new_schedule_does_not_run_for_a_time_before_it() {
    let mut sim = Sim::new();
    sim.create(cron_job("sum", "30 * * * *"));
    sim.advance(40 * 60);
    assert_eq!(runs(&sim), [30]);
    sim.edit::<CronJob>("sum", |sum| sum.spec.schedule = "35 * * * *".into());
    sim.advance(50 * 60);
    assert_eq!(runs(&sim), [30]);
    sim.advance(5 * 60);
    assert_eq!(runs(&sim), [30, 95]);
}

#[test]
fn a_suspended_cron_job_starts_a_missed_run_once_it_is_resumed() {
    let mut sim = Sim::new();
    sim.create(cron_job("sum", "*/10 * * * *").with(|spec| spec.suspend = true));
    sim.advance(HOUR + 60);
    assert!(runs(&sim).is_empty());
    sim.edit::<CronJob>("sum", |sum| sum.spec.suspend = false);
    sim.settle();
    assert_eq!(runs(&sim), [60]);
}

#[test]
fn the_concurrency_policy_decides_what_happens_to_a_job_that_still_runs() {
    for (policy, expected) in [
        (ConcurrencyPolicy::Allow, vec![10, 20, 30]),
        (ConcurrencyPolicy::Forbid, vec![10]),
        (ConcurrencyPolicy::Replace, vec![30]),
    ] {
        let mut sim = Sim::new();
        sim.create(cron_job("sum", "*/10 * * * *").concurrency(policy));
        sim.advance(35 * 60);
        assert_eq!(runs(&sim), expected, "{policy:?}");
        finish(&mut sim);
        let late = if policy == ConcurrencyPolicy::Forbid {
            vec![10, 30]
        } else {
            expected
        };
        assert_eq!(
            runs(&sim),
            late,
            "{policy:?}: the last missed run starts when the job ends"
        );
    }
}

#[test]
fn a_job_deleted_by_hand_does_not_hold_up_the_next_one() {
    let mut sim = Sim::new();
    sim.create(cron_job("sum", "*/10 * * * *").concurrency(ConcurrencyPolicy::Forbid));
    sim.advance(10 * 60);
    let name = sim.state.list::<Job>(None).next().unwrap().metadata.name.clone();
    sim.delete::<Job>(&name, Propagation::Background);
    sim.advance(60);
    assert_eq!(
        (runs(&sim), sim.get::<CronJob>("sum").status.active.len()),
        (vec![], 0)
    );
    sim.advance(9 * 60);
    assert_eq!(runs(&sim), [20]);
}

#[test]
fn a_foreign_job_of_the_same_name_is_left_alone() {
    let mut sim = Sim::new();
    let minute = start().as_millis() / 60_000 + 10;
    sim.create(job(&format!("sum-{minute}")));
    sim.create(cron_job("sum", "*/10 * * * *"));
    sim.advance(10 * 60);
    assert_eq!(
        sim.notes
            .iter()
            .filter(|note| note.reason == "FailedCreate")
            .count(),
        1
    );
    assert_eq!(sim.get::<CronJob>("sum").status.active, []);
    sim.advance(10 * 60);
    assert_eq!(runs(&sim), [10, 20]);
}

#[test]
fn jobs_go_with_their_cron_job() {
    let mut sim = Sim::new();
    sim.create(cron_job("sum", "* * * * *"));
    sim.advance(90);
    sim.delete::<CronJob>("sum", Propagation::Background);
    sim.advance(5);
    assert_eq!((sim.state.list::<Job>(None).count(), sim.pods().len()), (0, 0));
}

#[test]
fn a_last_run_in_the_far_future_is_forgotten() {
    let mut sim = Sim::new();
    sim.create(cron_job("sum", "*/10 * * * *"));
    sim.settle();
    let ahead = |secs: i64| Some(Time::from_millis(start().as_millis() + secs * 1000));
    sim.status::<CronJob>("sum", |sum| sum.status.last_schedule_time = ahead(86_400));
    sim.advance(10 * 60);
    assert_eq!(runs(&sim), [10]);
    sim.status::<CronJob>("sum", |sum| sum.status.last_schedule_time = ahead(20 * 60));
    sim.advance(15 * 60);
    assert_eq!(
        runs(&sim),
        [10],
        "the clock was set back by a little: 20 has run already"
    );
}

#[test]
fn a_schedule_that_never_comes_starts_and_writes_nothing() {
    let mut sim = Sim::new();
    sim.create(crate::sim::manifest(
        "{apiVersion: batch/v1, kind: CronJob, metadata: {name: manual}, spec: {schedule: 0 0 31 2 *,
        jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: c, image: c}]}}}}}}",
    ));
    sim.advance(5);
    let before = sim.get::<CronJob>("manual");
    sim.outage(400 * 24 * 3600);
    sim.advance(5);
    assert_eq!(sim.get::<CronJob>("manual"), before);
    assert!(sim.pods().is_empty());
}
