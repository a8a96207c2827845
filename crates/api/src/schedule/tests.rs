use jiff::{SignedDuration, civil::DateTime};
use proptest::prelude::*;

use super::*;

fn schedule(text: &str, zone: &str) -> Schedule {
    Schedule::new(text, zone).unwrap_or_else(|error| panic!("{text}: {error}"))
}

fn time(text: &str) -> Time {
    text.parse().unwrap()
}

/// The next runs after a time, on the clocks of the time zone.
fn runs(text: &str, zone: &str, after: &str, count: usize) -> Vec<String> {
    let schedule = schedule(text, zone);
    let mut last = time(after);
    let run = || {
        last = schedule.next(last, last)?;
        Some(schedule.format_time(last))
    };
    std::iter::from_fn(run).take(count).collect()
}

fn problem(text: &str) -> String {
    Schedule::new(text, "").unwrap_err().to_string()
}

#[test]
fn a_schedule_for_a_day_that_does_not_exist_has_no_runs() {
    assert!(runs("59 23 31 2,4 *", "", "2026-01-01T00:00:00Z", 1).is_empty());
}

#[test]
fn a_schedule_has_lists_ranges_steps_and_names() {
    let from = "2026-01-01T00:00:00Z";
    assert_eq!(
        runs("5,35 8-18/5 * * mon-fri", "", from, 4),
        [
            "Thu 2026-01-01 08:05 UTC",
            "Thu 2026-01-01 08:35 UTC",
            "Thu 2026-01-01 13:05 UTC",
            "Thu 2026-01-01 13:35 UTC"
        ]
    );
    assert_eq!(runs("50/5 0 ? JAN 7", "", from, 1), ["Sun 2026-01-04 00:50 UTC"]);
    assert_eq!(
        runs("0 0 29 2 *", "", from, 2),
        ["Tue 2028-02-29 00:00 UTC", "Sun 2032-02-29 00:00 UTC"]
    );
    assert_eq!(runs("@monthly", "", from, 1), ["Sun 2026-02-01 00:00 UTC"]);
    assert_eq!(
        runs("@every 90m", "", from, 2),
        ["Thu 2026-01-01 01:30 UTC", "Thu 2026-01-01 03:00 UTC"]
    );
}

#[test]
fn one_of_day_and_weekday_suffices_where_both_are_restricted() {
    let from = "2026-01-01T00:00:00Z";
    let days = |text| {
        runs(text, "", from, 3)
            .into_iter()
            .map(|run| run[..14].to_owned())
            .collect::<Vec<_>>()
    };
    assert_eq!(
        days("0 0 13 * fri"),
        ["Fri 2026-01-02", "Fri 2026-01-09", "Tue 2026-01-13"]
    );
    assert_eq!(
        days("0 0 13 * *"),
        ["Tue 2026-01-13", "Fri 2026-02-13", "Fri 2026-03-13"]
    );
    assert_eq!(
        days("0 0 */15 * fri"),
        ["Fri 2026-01-02", "Fri 2026-01-09", "Fri 2026-01-16"]
    );
}

#[test]
fn a_time_that_the_clocks_skip_runs_once_at_the_end_of_the_gap() {
    let night = "2026-03-28T12:00:00Z";
    assert_eq!(
        runs("*/20 2 * * *", "Europe/Berlin", night, 2),
        ["Sun 2026-03-29 03:00 CEST", "Mon 2026-03-30 02:00 CEST"]
    );
    assert_eq!(
        runs("30 * * * *", "Europe/Berlin", "2026-03-29T00:00:00Z", 2),
        ["Sun 2026-03-29 01:30 CET", "Sun 2026-03-29 03:30 CEST"]
    );
}

#[test]
fn a_time_that_the_clocks_repeat_runs_once_but_an_hourly_schedule_runs_on() {
    let night = "2026-10-24T12:00:00Z";
    assert_eq!(
        runs("30 2 * * *", "Europe/Berlin", night, 2),
        ["Sun 2026-10-25 02:30 CEST", "Mon 2026-10-26 02:30 CET"]
    );
    assert_eq!(
        runs("30 * * * *", "Europe/Berlin", "2026-10-25T00:00:00Z", 3),
        [
            "Sun 2026-10-25 02:30 CEST",
            "Sun 2026-10-25 02:30 CET",
            "Sun 2026-10-25 03:30 CET"
        ]
    );
}

#[test]
fn the_latest_of_many_missed_runs_is_found() {
    let each_minute = schedule("* * * * *", "");
    let since = time("2000-01-01T00:00:00Z");
    let until = time("2026-01-01T08:00:30Z");
    assert_eq!(
        each_minute.latest(since, until),
        Some(time("2026-01-01T08:00:00Z"))
    );
    assert_eq!(
        each_minute.latest(until, until.plus(Duration::from_secs(29))),
        None
    );
    let every = schedule("@every 7m", "");
    assert_eq!(
        every.latest(until, until.plus(Duration::from_secs(900))),
        Some(until.plus(Duration::from_secs(840)))
    );
    assert_eq!(every.latest(until, until.plus(Duration::from_secs(419))), None);
}

#[test]
fn a_wrong_schedule_is_refused_with_a_hint() {
    expect_test::expect![[r#"
        schedule has 6 fields, should have 5: minute, hour, day of the month, month, weekday, such as `30 4 * * mon-fri`
        schedule has the minute `60`, which is not between 0 and 59
        schedule has the weekday `mo`, which is not a number or a name from sun to sat
        schedule has the hour `5-1`, which ends before it begins
        schedule has the hour `*/0`, whose step must be 1 or more
        schedule has no such name; there are @yearly, @annually, @monthly, @weekly, @daily, @midnight, @hourly and @every 1h30m
        schedule must have an interval of whole seconds, of one minute or more
        schedule must not name a time zone; write it in the field timeZone"#]]
    .assert_eq(
        &[
            "0 0 * * * *",
            "60 * * * *",
            "0 0 * * mo",
            "0 5-1 * * *",
            "0 */0 * * *",
            "@reboot",
            "@every 30s",
            "TZ=UTC 0 0 * * *",
        ]
        .map(problem)
        .join("\n"),
    );
    let zone = |name| Schedule::new("@daily", name).unwrap_err().to_string();
    assert_eq!(
        zone("Europe/Berln"),
        "time zone is not known; did you mean `Europe/Berlin`?"
    );
    assert!(zone("Local").starts_with("time zone is not known"));
}

/// A schedule by its values; `None` allows all.
#[derive(Clone, Debug)]
struct Model {
    minutes: Option<Vec<u32>>,
    hours: Option<Vec<u32>>,
    days: Option<Vec<u32>>,
    weekdays: Option<Vec<u32>>,
}

impl Model {
    fn text(&self) -> String {
        let field = |values: &Option<Vec<u32>>| match values {
            None => "*".to_owned(),
            Some(values) => values.iter().map(u32::to_string).collect::<Vec<_>>().join(","),
        };
        let [minutes, hours, days, weekdays] =
            [&self.minutes, &self.hours, &self.days, &self.weekdays].map(field);
        format!("{minutes} {hours} {days} * {weekdays}")
    }

    fn matches(&self, time: DateTime) -> bool {
        let allows = |values: &Option<Vec<u32>>, value: i8| {
            values
                .as_ref()
                .is_none_or(|values| values.contains(&u32::try_from(value).unwrap()))
        };
        let day = allows(&self.days, time.day());
        let weekday = allows(&self.weekdays, time.weekday().to_sunday_zero_offset());
        let either = self.days.is_some() && self.weekdays.is_some();
        allows(&self.minutes, time.minute())
            && allows(&self.hours, time.hour())
            && if either { day || weekday } else { day && weekday }
    }

    /// Looks at every minute.
    fn runs_at(&self, zone: &TimeZone, now: Timestamp) -> bool {
        let minutes = SignedDuration::from_mins;
        let clock = zone.to_datetime(now);
        if self.hours.is_none() {
            return self.matches(clock);
        }
        let before = zone.to_datetime(now - minutes(1));
        let mut skipped = (1..24 * 60)
            .map(|passed| before + minutes(passed))
            .take_while(|time| *time < clock);
        let is_repeated = (1..=60).any(|ago| zone.to_datetime(now - minutes(ago)) == clock);
        (self.matches(clock) && !is_repeated) || skipped.any(|time| self.matches(time))
    }
}

fn model() -> impl Strategy<Value = Model> {
    let some = |max: u32| prop::option::of(prop::collection::vec(0..max, 1..4));
    (some(60), some(6), some(28), some(7)).prop_map(|(minutes, hours, days, weekdays)| Model {
        minutes,
        hours,
        days: days.map(|days| days.into_iter().map(|day| day + 1).collect()),
        weekdays,
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(100))]

    #[test]
    fn runs_match_a_scan_of_every_minute(
        model in model(),
        (zone, change) in prop::sample::select(vec![
            ("Europe/Berlin", "2026-03-29T01:00:00Z"),
            ("Europe/Berlin", "2026-10-25T01:00:00Z"),
            ("America/New_York", "2026-11-01T06:00:00Z"),
            ("America/Santiago", "2026-09-06T04:00:00Z"),
            ("Australia/Lord_Howe", "2026-10-03T15:30:00Z"),
            ("Australia/Lord_Howe", "2026-04-04T15:00:00Z"),
            ("Asia/Kathmandu", "2026-01-01T00:00:00Z"),
        ]),
        offset in -200..0_i64,
        seconds in 0..60_i64,
    ) {
        let schedule = schedule(&model.text(), zone);
        let start = time(change).as_millis() / 60_000 + offset;
        let minute = |minute: i64| Time::from_secs(minute * 60);
        let expected: Vec<Time> = (start + 1..start + 500)
            .map(minute)
            .filter(|now| model.runs_at(&schedule.zone, (*now).into()))
            .collect();
        let from = minute(start).plus(Duration::from_secs(seconds.unsigned_abs()));
        let until = minute(start + 499);
        let mut last = from;
        let next = || {
            last = schedule.next(last, last).filter(|run| *run <= until)?;
            Some(last)
        };
        let found: Vec<Time> = std::iter::from_fn(next).collect();
        prop_assert_eq!(&found, &expected, "{}", model.text());
        prop_assert_eq!(schedule.latest(from, until), expected.last().copied());
    }
}
