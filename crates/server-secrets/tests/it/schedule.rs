//! Which changes wake which objects.

use skep_api::Kind;
use skep_server_secrets::Schedule;

use super::*;

/// The ExternalSecret is running.
fn started() -> (State, Schedule, (Kind, ObjectKey)) {
    let mut state = state();
    let mut schedule = Schedule::default();
    create(&mut state, &external("{path: db}"));
    schedule.follow(&state, day(0));
    let name = schedule.take(day(0)).unwrap();
    (state, schedule, name)
}

#[test]
fn a_generator_wakes_for_the_writes_of_others_only() {
    for is_seen_while_running in [false, true] {
        let (mut state, mut schedule, name) = started();
        let revision = create(&mut state, &secret("")).meta().revision();
        if is_seen_while_running {
            schedule.follow(&state, day(0));
        }
        schedule.done(name.clone(), Some(revision), Some(day(5)), day(0));
        schedule.follow(&state, day(0));
        assert_eq!(schedule.next_at(), Some(day(5)));
        edit_secret(&mut state, day(1), |secret| secret.data.clear());
        schedule.follow(&state, day(1));
        assert_eq!(schedule.take(day(1)), Some(name));
    }
}

#[test]
fn a_change_during_a_run_gets_another_run() {
    for manifest in [source("program: /bin/echo"), secret("")] {
        let (mut state, mut schedule, name) = started();
        create(&mut state, &manifest);
        schedule.follow(&state, day(0));
        assert_eq!(schedule.take(day(0)), None);
        schedule.done(name.clone(), None, Some(day(5)), day(0));
        assert_eq!(schedule.take(day(0)), Some(name));
    }
}

#[test]
fn a_reminder_is_due_90_days_after_the_last_change() {
    let mut state = state();
    let mut schedule = Schedule::default();
    create(&mut state, &secret(""));
    schedule.follow(&state, day(0));
    assert_eq!(schedule.next_at(), Some(day(90)));
    edit_secret(&mut state, day(10), |secret| secret.data.clear());
    schedule.follow(&state, day(10));
    assert_eq!(schedule.take(day(99)), None);
    assert_eq!(schedule.take(day(100)), Some((Kind::Secret, db())));
}
