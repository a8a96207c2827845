//! Weekly time windows in which an autoscaler has other bounds.

use std::fmt;

use jiff::tz::TimeZone;
use serde_json::Value;

use crate::{
    HorizontalPodAutoscalerSpec, Time,
    errors::Errors,
    path::Path,
    rollout::fields::{Fields, Read, text, whole},
    schedule::time_zone_of,
};

const FIELDS: [&str; 6] = ["days", "start", "end", "timeZone", "minReplicas", "maxReplicas"];
const DAYS: [&str; 7] = [
    "monday",
    "tuesday",
    "wednesday",
    "thursday",
    "friday",
    "saturday",
    "sunday",
];

/// Bounds for certain hours, by the local clock. A window that ends before it starts runs into the next day.
#[derive(Clone, Debug)]
pub struct TimeWindow {
    /// The spec's where the window states none.
    pub min_replicas: i32,
    /// The spec's where the window states none.
    pub max_replicas: i32,
    /// The days on which it starts, Monday first.
    days: [bool; 7],
    start_minute: i32,
    end_minute: i32,
    zone: TimeZone,
}

impl TimeWindow {
    /// True from the start until just before the end.
    pub fn is_open(&self, now: Time) -> bool {
        let local = self.zone.to_datetime(now.into());
        let minute = i32::from(local.hour()) * 60 + i32::from(local.minute());
        let today = usize::from(local.weekday().to_monday_zero_offset().unsigned_abs());
        let has_started = self.days[today] && minute >= self.start_minute;
        if self.start_minute < self.end_minute {
            has_started && minute < self.end_minute
        } else {
            has_started || self.days[(today + 6) % 7] && minute < self.end_minute
        }
    }

    pub(super) fn parse(
        value: &Value,
        spec: &HorizontalPodAutoscalerSpec,
        path: &Path<'_>,
        errors: &mut Errors,
    ) -> Option<Self> {
        let mut fields = Fields::of(value, &FIELDS, path, errors)?;
        let [min, max] = ["minReplicas", "maxReplicas"]
            .map(|name| fields.optional(name, whole(0..=u16::MAX)).map(i32::from));
        let window = Self {
            min_replicas: min.or(spec.min_replicas).unwrap_or(1),
            max_replicas: max.unwrap_or(spec.max_replicas),
            days: fields.optional("days", days).unwrap_or([true; 7]),
            start_minute: fields.optional("start", minute).unwrap_or(0),
            end_minute: fields.optional("end", minute).unwrap_or(24 * 60),
            zone: fields.optional("timeZone", zone).unwrap_or(TimeZone::UTC),
        };
        if min.or(max).is_none() {
            fields.invalid("changes nothing: write minReplicas or maxReplicas");
        } else if window.min_replicas > window.max_replicas {
            let min = window.min_replicas;
            let max = window.max_replicas;
            fields.invalid(&format!(
                "has a minimum of {min}, above its maximum of {max}; a bound that it leaves out is the spec's"
            ));
        }
        if window.start_minute == window.end_minute {
            fields.invalid("ends when it starts; for whole days, leave out start and end");
        }
        Some(window)
    }
}

impl fmt::Display for TimeWindow {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [start, end] = [self.start_minute, self.end_minute]
            .map(|minute| format!("{:02}:{:02}", minute / 60, minute % 60));
        write!(f, "{start}-{end} {}", self.zone.iana_name().unwrap_or("UTC"))
    }
}

/// `Mon-Fri`, `Sat,Sun`, or a list of those.
fn days(value: &Value) -> Read<[bool; 7]> {
    let written = match value {
        Value::Array(items) => items.iter().map(text).collect::<Read<Vec<_>>>()?.join(","),
        other => text(other)?,
    };
    let mut days = [false; 7];
    for range in written.split(',') {
        let (first, last) = range.split_once('-').unwrap_or((range, range));
        let first = day(first)?;
        let last = day(last)?;
        for offset in 0..=(last + 7 - first) % 7 {
            days[(first + offset) % 7] = true;
        }
    }
    Ok(days)
}

fn day(name: &str) -> Read<usize> {
    let lower = name.trim().to_lowercase();
    let found = DAYS
        .iter()
        .position(|day| lower.len() >= 3 && day.starts_with(&lower));
    found.ok_or_else(|| format!("`{name}` is not a day; write for example Mon-Fri or Sat,Sun"))
}

fn minute(value: &Value) -> Read<i32> {
    let parts = value.as_str().and_then(|time| time.split_once(':'));
    match parts.map(|(hour, minute)| (hour.parse::<i32>(), minute.parse::<i32>())) {
        Some((Ok(hour @ 0..24), Ok(minute @ 0..60)) | (Ok(hour @ 24), Ok(minute @ 0))) => {
            Ok(hour * 60 + minute)
        }
        _ => Err(format!(
            "{value} is not a time of day; write for example \"08:30\""
        )),
    }
}

fn zone(value: &Value) -> Read<TimeZone> {
    let name = text(value)?;
    time_zone_of(&name).map_err(|problem| format!("`{name}` {problem}"))
}
