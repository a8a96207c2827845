//! Scalars as Compose files write them: booleans, counts, durations, sizes, processors, file modes and ports.

use std::{ops::RangeInclusive, time::Duration};

const COUNT_MAX: u32 = 1_000_000;
const DURATION_MAX: Duration = Duration::from_secs(365 * 24 * 3600);

pub(crate) fn boolean(text: &str) -> Result<bool, String> {
    match text.to_ascii_lowercase().as_str() {
        "true" | "yes" | "on" | "y" => Ok(true),
        "false" | "no" | "off" | "n" => Ok(false),
        _ => Err(format!("`{text}` is not a boolean: write true or false")),
    }
}

pub(crate) fn count(text: &str) -> Result<u32, String> {
    let count = text.parse().ok().filter(|count| *count <= COUNT_MAX);
    count.ok_or_else(|| format!("`{text}` is not a whole number from 0 to {COUNT_MAX}"))
}

/// A duration such as `1m30s` or `1d`; a bare number counts seconds.
pub(crate) fn duration(text: &str) -> Result<Duration, String> {
    let more = [
        ("ns", 1e-9),
        ("us", 1e-6),
        ("µs", 1e-6),
        ("d", 86_400.0),
        ("w", 604_800.0),
    ];
    let duration = Some(skep_api::duration::parse_with(text, &more)?);
    let duration = duration.filter(|duration| *duration <= DURATION_MAX);
    duration.ok_or_else(|| format!("`{text}` is longer than the limit of a year"))
}

/// A duration as Compose prints it: `500ms`, `1m30s`, `1h0m0s`.
pub(crate) fn duration_text(duration: Duration) -> String {
    let seconds = Duration::new(duration.as_secs() % 60, duration.subsec_nanos());
    let hours = duration.as_secs() / 3600;
    let minutes = duration.as_secs() / 60 % 60;
    let exact = format!("{}.{:09}", seconds.as_secs(), seconds.subsec_nanos());
    let exact = exact.trim_end_matches('0').trim_end_matches('.');
    match (hours, minutes) {
        (0, 0) if duration.is_zero() => "0s".to_owned(),
        (0, 0) => format!("{seconds:?}"),
        (0, _) => format!("{minutes}m{exact}s"),
        _ => format!("{hours}h{minutes}m{exact}s"),
    }
}

/// The bytes of a size, which may have a fraction. Docker's units are binary.
pub(crate) fn bytes(text: &str) -> Result<f64, String> {
    let wrong = || format!("`{text}` is not a size such as 512m or 2g");
    let lower = text.to_ascii_lowercase();
    let number = lower.trim_end_matches(|c: char| c.is_ascii_alphabetic());
    let power = match &lower[number.len()..] {
        "" | "b" => 0,
        "k" | "kb" | "ki" | "kib" => 1,
        "m" | "mb" | "mi" | "mib" => 2,
        "g" | "gb" | "gi" | "gib" => 3,
        "t" | "tb" | "ti" | "tib" => 4,
        _ => return Err(wrong()),
    };
    scaled(number.trim_end(), 1024_f64.powi(power)).ok_or_else(wrong)
}

/// A size as a quantity: `512m` is `512Mi`.
pub(crate) fn size(text: &str) -> Result<String, String> {
    let bytes = bytes(text)?.round() as u64;
    let mut units = [(30, "Gi"), (20, "Mi"), (10, "Ki")].into_iter();
    let (shift, unit) = units
        .find(|(shift, _)| bytes > 0 && bytes.trailing_zeros() >= *shift)
        .unwrap_or((0, ""));
    Ok(format!("{}{unit}", bytes >> shift))
}

/// A number of processors as a quantity.
pub(crate) fn cpus(text: &str) -> Result<String, String> {
    match scaled(text, 1000.0).map(|millis| millis.round() as u64) {
        Some(millis) if millis.is_multiple_of(1000) => Ok((millis / 1000).to_string()),
        Some(millis) => Ok(format!("{millis}m")),
        None => Err(format!("`{text}` is not a number of processors such as 0.5 or 2")),
    }
}

fn scaled(number: &str, factor: f64) -> Option<f64> {
    let value = number.parse::<f64>().ok()? * factor;
    (0.0..1e15).contains(&value).then_some(value)
}

pub(crate) fn mode(text: &str) -> Result<u32, String> {
    let mode = u32::from_str_radix(text.trim_start_matches("0o"), 8).ok();
    mode.filter(|mode| *mode <= 0o777)
        .ok_or_else(|| format!("`{text}` is not a file mode such as 0440"))
}

/// A port, or a range of ports.
pub(crate) fn ports(text: &str) -> Result<RangeInclusive<u16>, String> {
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    match (first.parse(), last.parse()) {
        (Ok(first @ 1..), Ok(last)) if first <= last => Ok(first..=last),
        _ => Err(format!(
            "`{text}` is not a port from 1 to 65535, or a range such as 8000-8010"
        )),
    }
}
