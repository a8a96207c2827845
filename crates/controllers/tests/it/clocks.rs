//! The leader's clock is a year ahead for a while, and is then corrected: the times that it has left behind stop nothing.

use skep_api::{Condition, CronJob, Deployment, Event, Job, Time};
use skep_test_kit::{cron_job, deployment, job};

use crate::sim::Sim;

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
