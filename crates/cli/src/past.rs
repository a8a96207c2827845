//! Past times as people write them: `14:05`, `2026-01-31 14:05`, `10m`.

use std::{env, fs, time::Duration};

use jiff::{Timestamp, ZonedDateTime, civil, tz::TimeZone};
use skep_api::{Time, duration};

/// Parses a flag's value, in the local time zone.
pub(crate) fn parse(text: &str) -> Result<Time, String> {
    parse_at(text, &Timestamp::now().to_zoned_datetime(local_zone()))
}

/// Parses a duration that has a unit; also whole days, such as `7d`.
pub fn parse_age(text: &str) -> Result<Duration, String> {
    duration::parse_age(text).ok_or_else(|| "write a duration such as 90s, 10m, 12h or 7d".to_owned())
}

/// The zone of `TZ`, else the machine's, else UTC.
pub(crate) fn local_zone() -> TimeZone {
    let setting = env::var("TZ").unwrap_or_else(|_| "/etc/localtime".to_owned());
    let name = setting.trim_start_matches(':');
    let from_file = || TimeZone::tzif("Local", &fs::read(name).ok()?).ok();
    let named = TimeZone::get(name).or_else(|_| TimeZone::posix(name));
    named.ok().or_else(from_file).unwrap_or(TimeZone::UTC)
}

fn parse_at(text: &str, now: &ZonedDateTime) -> Result<Time, String> {
    let time = timestamp(text.trim(), now)
        .ok_or("write a time such as 14:05 or '2026-01-31 14:05', or an age such as 10m")?;
    if time > now.timestamp() {
        return Err(format!(
            "this time is in the future: it is {}",
            now.strftime("%F %T %Z")
        ));
    }
    Ok(time.into())
}

fn timestamp(text: &str, now: &ZonedDateTime) -> Option<Timestamp> {
    if let Ok(age) = parse_age(text.trim_end_matches(" ago")) {
        return now.timestamp().checked_sub(age).ok();
    }
    let local = |time: civil::DateTime| now.time_zone().to_timestamp(time).ok();
    if text.contains('-') {
        return text.parse().ok().or_else(|| local(text.parse().ok()?));
    }
    let (hour, rest) = text.split_once(':')?;
    let clock: civil::Time = format!("{hour:0>2}:{rest}")
        .parse()
        .ok()
        .filter(|_| !rest.contains('+'))?;
    let day = if clock <= now.time() {
        now.date()
    } else {
        now.date().yesterday().ok()?
    };
    local(day.to_datetime(clock))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<String, String> {
        let now = "2026-01-31T15:00[Europe/Berlin]".parse().unwrap();
        parse_at(text, &now).map(|time| time.to_string())
    }

    #[test]
    fn times_are_local_and_the_latest_that_has_passed() {
        let cases = [
            ("14:05", "2026-01-31T13:05:00Z"),
            ("9:05:30", "2026-01-31T08:05:30Z"),
            ("23:00", "2026-01-30T22:00:00Z"),
            ("2026-01-29 14:05", "2026-01-29T13:05:00Z"),
            ("2026-01-29T14:05:00Z", "2026-01-29T14:05:00Z"),
            ("10m ago", "2026-01-31T13:50:00Z"),
            ("2d", "2026-01-29T14:00:00Z"),
        ];
        for (text, expected) in cases {
            assert_eq!(read(text).unwrap(), expected, "{text}");
        }
    }

    #[test]
    fn unclear_and_future_times_are_refused() {
        for text in ["", "14", "25:00", "noon", "14:05+02:00", "4000000000d"] {
            assert!(read(text).unwrap_err().starts_with("write a time"), "{text}");
        }
        assert!(read("2027-01-01").unwrap_err().contains("in the future"));
    }
}
