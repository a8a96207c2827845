//! Unquoted scalars that Compose reads as numbers, booleans or times, and the text that it then makes of them.

use serde_json::Value as Json;

/// The value of an unquoted scalar; `None` if it is just its text.
pub(super) fn read(text: &str) -> Option<Json> {
    match text {
        "true" | "True" | "TRUE" => Some(true.into()),
        "false" | "False" | "FALSE" => Some(false.into()),
        _ if text.starts_with(|c: char| c.is_ascii_digit() || "+-.".contains(c)) => {
            let digits = text.replace('_', "");
            let number = integer(&digits).or_else(|| float(&digits));
            number.or_else(|| time(text).map(Json::from))
        }
        _ => None,
    }
}

/// A value as containers get it: `0123` is `83`, `1.10` is `1.1`, and `1e7` is `1e+07`.
pub(super) fn text(value: &Json) -> String {
    match value {
        Json::String(text) => text.clone(),
        Json::Number(number) if number.is_f64() => {
            let number = number.as_f64().unwrap_or_default();
            let scientific = format!("{number:e}");
            let (digits, exponent) = scientific.split_once('e').unwrap_or_default();
            match exponent.parse::<i32>().unwrap_or_default() {
                -4..6 => number.to_string(),
                exponent => format!("{digits}e{exponent:+03}"),
            }
        }
        other => other.to_string(),
    }
}

fn integer(text: &str) -> Option<Json> {
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text).to_ascii_lowercase();
    let (radix, digits) = match unsigned.split_at_checked(2) {
        Some(("0x", digits)) => (16, digits),
        Some(("0o", digits)) => (8, digits),
        Some(("0b", digits)) => (2, digits),
        _ => (if unsigned.starts_with('0') { 8 } else { 10 }, unsigned.as_str()),
    };
    if digits.starts_with('+') || text == "-0" {
        return None;
    }
    let size = u64::from_str_radix(digits, radix).ok()?;
    if text.starts_with('-') {
        return 0_i64.checked_sub_unsigned(size).map(Json::from);
    }
    Some(size.into())
}

fn float(text: &str) -> Option<Json> {
    let number = text.parse::<f64>().ok();
    number.filter(|number| number.is_finite()).map(Json::from)
}

/// `2001-2-3`, `2001-02-03 04:05:06.7`, or `2001-02-03T04:05:06+01:00`.
fn time(text: &str) -> Option<String> {
    let (date, clock) = text.split_once([' ', 'T', 't']).unwrap_or((text, "0:0:0"));
    let (clock, zone) = clock.split_at(clock.find(['Z', '+', '-']).unwrap_or(clock.len()));
    let zone = match (text.contains(['T', 't']), zone) {
        (false, "") | (true, "Z" | "+00:00") => "+0000 UTC".to_owned(),
        (true, _) if zone.len() == "+01:00".len() => format!("{0} {0}", zone.replace(':', "")),
        _ => return None,
    };
    let (clock, fraction) = clock.split_once('.').unwrap_or((clock, ""));
    let [year, month, day] = three(date, '-')?;
    let [hour, minute, second] = three(clock, ':')?;
    let is_leap = year.is_multiple_of(4) && (!year.is_multiple_of(100) || year.is_multiple_of(400));
    let days = match month {
        2 => 28 + u16::from(is_leap),
        4 | 6 | 9 | 11 => 30,
        1..=12 => 31,
        _ => 0,
    };
    let is_date = date.find('-') == Some(4) && (1..=days).contains(&day);
    let is_clock = hour < 24 && minute < 60 && second < 60 && fraction.bytes().all(|c| c.is_ascii_digit());
    let fraction = format!(".{fraction}");
    let fraction = fraction.trim_end_matches(['0', '.']);
    (is_date && is_clock)
        .then(|| format!("{year:04}-{month:02}-{day:02} {hour:02}:{minute:02}:{second:02}{fraction} {zone}"))
}

/// Three numbers, of which the later ones have up to two digits.
fn three(text: &str, separator: char) -> Option<[u16; 3]> {
    let parts = text.split(separator).enumerate();
    let numbers = parts.map(|(index, part)| part.parse().ok().filter(|_| index == 0 || part.len() <= 2));
    numbers.collect::<Option<Vec<_>>>()?.try_into().ok()
}
