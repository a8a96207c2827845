//! Parses durations.

use jiff::SignedDuration;

use crate::Result;

/// The units of a duration in nanoseconds.
const UNITS: [(&str, f64); 8] = [
    ("ns", 1.0),
    ("us", 1e3),
    ("µs", 1e3),
    ("\u{3bc}s", 1e3),
    ("ms", 1e6),
    ("s", 1e9),
    ("m", 6e10),
    ("h", 3.6e12),
];

/// Go's syntax, such as `1h30m` and `-0.5s`.
pub(crate) fn duration(text: &str) -> Result<SignedDuration> {
    let wrong = || format!("type conversion error from 'string' to 'duration': {text:.80}");
    let is_number = |c: char| c.is_ascii_digit() || c == '.';
    let mut rest = text.trim_start_matches(['+', '-']);
    let mut nanos = 0.0;
    while rest != "0" {
        let (number, after) = rest.split_at(rest.find(|c| !is_number(c)).ok_or_else(wrong)?);
        let (unit, after) = after.split_at(after.find(is_number).unwrap_or(after.len()));
        let (_, factor) = UNITS.iter().find(|(name, _)| *name == unit).ok_or_else(wrong)?;
        nanos += number.parse::<f64>().map_err(|_| wrong())? * factor;
        rest = if after.is_empty() { "0" } else { after };
    }
    if nanos >= i64::MAX as f64 {
        return Err(wrong());
    }
    Ok(SignedDuration::from_nanos(
        if text.starts_with('-') { -nanos } else { nanos }.round() as i64,
    ))
}
