//! [`Schedule`]: when a cron job runs, in its time zone.
//!
//! The time zones are those that the program was built with, so every server computes the same times.

mod clock;
mod fields;
mod parse;

use std::{sync::LazyLock, time::Duration};

use jiff::{
    Timestamp,
    tz::{TimeZone, TimeZoneDatabase},
};

use self::fields::Fields;
use crate::{Time, suggest};

static TIME_ZONES: LazyLock<TimeZoneDatabase> = LazyLock::new(TimeZoneDatabase::bundled);

/// When a cron job runs.
///
/// Where clocks are put forward, a run in the skipped hour starts at its end; where they are put back, the repeated hour
/// counts once. Schedules for every hour of the day follow real time instead: they run in each hour that passes.
#[derive(Clone, Debug)]
pub struct Schedule {
    rule: Rule,
    zone: TimeZone,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Rule {
    /// At certain times of certain days.
    Times(Fields),
    /// At this interval.
    Every(Duration),
}

/// Why a schedule cannot be used. The texts are second halves of sentences that begin with the value.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ParseScheduleError {
    /// The schedule is wrong.
    #[error("schedule {0}")]
    Schedule(String),
    /// There is no such time zone.
    #[error("time zone {0}")]
    TimeZone(String),
}

impl Schedule {
    /// Parses a schedule in the time zone of this name; in UTC if it is empty.
    ///
    /// # Errors
    /// If the schedule or the time zone is wrong.
    pub fn new(schedule: &str, time_zone: &str) -> Result<Self, ParseScheduleError> {
        let rule = parse::rule(schedule).map_err(ParseScheduleError::Schedule)?;
        let zone = time_zone_of(time_zone).map_err(ParseScheduleError::TimeZone)?;
        Ok(Self { rule, zone })
    }

    /// False if the schedule names no day that exists.
    pub fn ever_runs(&self) -> bool {
        !matches!(&self.rule, Rule::Times(fields) if !fields.matches_any_day())
    }

    /// The first run after `after`, for a cron job that ran last at `since` or was created then.
    pub fn next(&self, since: Time, after: Time) -> Option<Time> {
        match &self.rule {
            Rule::Times(_) if !self.ever_runs() => None,
            Rule::Times(fields) => clock::next(fields, &self.zone, after.into()).map(Time::from),
            Rule::Every(interval) => {
                let passed = whole_intervals(after.since(since), *interval);
                Some(since.plus(passed + *interval))
            }
        }
    }

    /// The last run after `since` and not after `until`, at a cost that hardly depends on the number of runs in between.
    pub fn latest(&self, since: Time, until: Time) -> Option<Time> {
        if let Rule::Every(interval) = &self.rule {
            let passed = whole_intervals(until.since(since), *interval);
            return (!passed.is_zero()).then_some(since.plus(passed));
        }
        let next = |after| self.next(since, after).filter(|run| *run <= until);
        let mut latest = next(since)?;
        // There is no run after `free`.
        let mut free = until;
        while latest < free {
            let middle = latest.plus(free.since(latest) / 2);
            match next(middle) {
                Some(run) => latest = run,
                None => free = middle,
            }
        }
        Some(latest)
    }

    /// A time in words, on the clocks of the schedule's time zone: `Wed 2026-12-23 02:00 CET`.
    pub fn format_time(&self, time: Time) -> String {
        let time = Timestamp::from(time);
        let local = self
            .zone
            .to_datetime(time)
            .strftime("%a %Y-%m-%d %H:%M")
            .to_string();
        format!("{local} {}", self.zone.to_offset_info(time).abbreviation())
    }
}

fn whole_intervals(passed: Duration, interval: Duration) -> Duration {
    let count = passed.as_secs() / interval.as_secs().max(1);
    Duration::from_secs(count * interval.as_secs())
}

pub(crate) fn time_zone_of(name: &str) -> Result<TimeZone, String> {
    if name.is_empty() {
        return Ok(TimeZone::UTC);
    }
    TIME_ZONES.get(name).map_err(|_| {
        let names: Vec<_> = TIME_ZONES.available().map(|name| name.to_string()).collect();
        let near = suggest::closest(name, names.iter().map(String::as_str));
        match near {
            Some(near) => format!("is not known; did you mean `{near}`?"),
            None => "is not known; write for example Europe/Berlin, or leave it out for UTC".to_owned(),
        }
    })
}

#[cfg(test)]
mod tests;
