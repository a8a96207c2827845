//! Parses schedules: five fields as in a crontab, `@daily` and the like, and `@every 1h30m`.

use std::time::Duration;

use super::{Rule, fields::Fields};
use crate::duration;

/// The times that have names, and what they stand for.
const NAMED: [(&str, &str); 7] = [
    ("@yearly", "0 0 1 1 *"),
    ("@annually", "0 0 1 1 *"),
    ("@monthly", "0 0 1 * *"),
    ("@weekly", "0 0 * * 0"),
    ("@daily", "0 0 * * *"),
    ("@midnight", "0 0 * * *"),
    ("@hourly", "0 * * * *"),
];

/// The shortest interval of `@every`: the names of jobs count minutes.
const INTERVAL_MIN: Duration = Duration::from_secs(60);

const MONTHS: &[&str] = &[
    "jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec",
];
const WEEKDAYS: &[&str] = &["sun", "mon", "tue", "wed", "thu", "fri", "sat"];

/// One of the five fields.
struct Field {
    name: &'static str,
    min: u32,
    max: u32,
    /// Names of the values from `min`.
    names: &'static [&'static str],
}

const fn field(name: &'static str, min: u32, max: u32, names: &'static [&'static str]) -> Field {
    Field {
        name,
        min,
        max,
        names,
    }
}

const MINUTE: Field = field("minute", 0, 59, &[]);
const HOUR: Field = field("hour", 0, 23, &[]);
const DAY: Field = field("day of the month", 1, 31, &[]);
const MONTH: Field = field("month", 1, 12, MONTHS);
/// Sunday is 0 and 7.
const WEEKDAY: Field = field("weekday", 0, 7, WEEKDAYS);

/// The values of a field, one bit each.
struct Values {
    bits: u64,
    /// True if the field restricts nothing: it has a plain `*`.
    any: bool,
}

/// Parses a schedule; an error is the second half of a sentence that begins with it.
pub(super) fn rule(text: &str) -> Result<Rule, String> {
    let text = text.trim();
    if text.starts_with("TZ=") || text.starts_with("CRON_TZ=") {
        return Err("must not name a time zone; write it in the field timeZone".to_owned());
    }
    if let Some(interval) = text.strip_prefix("@every ") {
        return every(interval.trim());
    }
    if text.starts_with('@') {
        let named = NAMED.iter().find(|(name, _)| *name == text);
        let (_, fields) = named.ok_or_else(|| {
            let names = NAMED.map(|(name, _)| name).join(", ");
            format!("has no such name; there are {names} and @every 1h30m")
        })?;
        return times(fields);
    }
    times(text)
}

fn every(interval: &str) -> Result<Rule, String> {
    let interval = duration::parse(interval).map_err(|problem| format!("is wrong: {problem}"))?;
    if interval < INTERVAL_MIN || interval.subsec_nanos() > 0 {
        return Err("must have an interval of whole seconds, of one minute or more".to_owned());
    }
    Ok(Rule::Every(interval))
}

fn times(text: &str) -> Result<Rule, String> {
    let parts: Vec<&str> = text.split_whitespace().collect();
    let &[minute, hour, day, month, weekday] = parts.as_slice() else {
        return Err(format!(
            "has {} fields, should have 5: minute, hour, day of the month, month, weekday, such as `30 4 * * mon-fri`",
            parts.len()
        ));
    };
    let days = values(day, &DAY)?;
    let weekdays = values(weekday, &WEEKDAY)?;
    let fields = Fields {
        minutes: values(minute, &MINUTE)?.bits,
        hours: values(hour, &HOUR)?.bits,
        days: days.bits,
        months: values(month, &MONTH)?.bits,
        weekdays: (weekdays.bits | (weekdays.bits >> 7)) & 0x7f,
        both_days: days.any || weekdays.any,
    };
    Ok(Rule::Times(fields))
}

fn values(text: &str, field: &Field) -> Result<Values, String> {
    let mut values = Values { bits: 0, any: false };
    for part in text.split(',') {
        let (range, step) = match part.split_once('/') {
            Some((range, step)) => (range, Some(number(step, field)?)),
            None => (part, None),
        };
        let is_any = matches!(range, "*" | "?");
        let (first, last) = if is_any {
            (field.min, field.max)
        } else if let Some((first, last)) = range.split_once('-') {
            (value(first, field)?, value(last, field)?)
        } else {
            let first = value(range, field)?;
            // As in Kubernetes, `5/15` means `5-59/15`.
            (first, if step.is_some() { field.max } else { first })
        };
        if first > last {
            return Err(format!(
                "has the {} `{part}`, which ends before it begins",
                field.name
            ));
        }
        let step = step.unwrap_or(1);
        if step == 0 {
            return Err(format!(
                "has the {} `{part}`, whose step must be 1 or more",
                field.name
            ));
        }
        values.any |= is_any && step == 1;
        for value in (first..=last).step_by(usize::try_from(step).unwrap_or(usize::MAX)) {
            values.bits |= 1 << value;
        }
    }
    Ok(values)
}

fn value(text: &str, field: &Field) -> Result<u32, String> {
    let named = field
        .names
        .iter()
        .position(|name| text.eq_ignore_ascii_case(name));
    if let Some(value) = named.and_then(|at| u32::try_from(at).ok()) {
        return Ok(field.min + value);
    }
    let value = number(text, field)?;
    if !(field.min..=field.max).contains(&value) {
        let min = field.min;
        let max = field.max;
        return Err(format!(
            "has the {} `{text}`, which is not between {min} and {max}",
            field.name
        ));
    }
    Ok(value)
}

fn number(text: &str, field: &Field) -> Result<u32, String> {
    let is_plain = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    text.parse().ok().filter(|_| is_plain).ok_or_else(|| {
        let names = match field.names {
            [first, .., last] => format!(" or a name from {first} to {last}"),
            _ => String::new(),
        };
        format!("has the {} `{text}`, which is not a number{names}", field.name)
    })
}
