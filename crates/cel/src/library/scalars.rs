//! Conversions, times and durations.

use jiff::{Timestamp, fmt::temporal::DateTimeParser, tz::TimeZone};

use crate::{
    Result, Scope,
    duration::duration,
    operators::{OVERFLOW, double},
    value::Val::{self, Bool, Bytes, Double, Duration, Int, Text, Time, Uint},
};

pub(super) fn call<'a>(_: &mut Scope<'a>, name: &str, arguments: &[Val<'a>]) -> Result<Option<Val<'a>>> {
    let wrong = |text: &str| format!("type conversion error from 'string' to '{name}': {text:.80}");
    Ok(Some(match (name, arguments) {
        ("type", [value]) => Val::Type(value.type_name()),
        (_, [value]) if name == "dyn" || name == value.type_name() => value.clone(),
        ("string", [Bytes(bytes)]) => Val::text(str::from_utf8(bytes).map_err(|error| error.to_string())?),
        ("string", [value]) => return Ok(shown(value).map(Val::text)),
        ("bytes", [Text(text)]) => Bytes(text.as_bytes().into()),
        ("bool", [Text(text)]) => match text.to_ascii_lowercase().as_str() {
            "true" | "t" | "1" => Bool(true),
            "false" | "f" | "0" => Bool(false),
            _ => return Err(wrong(text)),
        },
        ("int", [Text(text)]) => Int(text.parse().map_err(|_| wrong(text))?),
        ("uint", [Text(text)]) => Uint(text.parse().map_err(|_| wrong(text))?),
        ("double", [Text(text)]) => Double(text.parse().map_err(|_| wrong(text))?),
        ("int", [Uint(number)]) => Int(i64::try_from(*number).map_err(|_| OVERFLOW)?),
        ("uint", [Int(number)]) => Uint(u64::try_from(*number).map_err(|_| OVERFLOW)?),
        ("int", [Double(number)]) if number.abs() < i64::MAX as f64 => Int(*number as i64),
        ("uint", [Double(number)]) if (0.0..u64::MAX as f64).contains(number) => Uint(*number as u64),
        ("int", [Time(time)]) => Int(time.as_second()),
        ("int", [Duration(span)]) => Int(i64::try_from(span.as_nanos()).map_err(|_| OVERFLOW)?),
        ("timestamp", [Int(seconds)]) => Time(Timestamp::from_second(*seconds).map_err(|_| OVERFLOW)?),
        ("double", [value]) => return Ok(double(value).map(Double)),
        ("timestamp", [Text(text)]) => Time(text.parse().map_err(|_| wrong(text))?),
        ("duration", [Text(text)]) => Duration(duration(text)?),
        ("getHours", [Duration(span)]) => Int(span.as_hours()),
        ("getMinutes", [Duration(span)]) => Int(span.as_mins()),
        ("getSeconds", [Duration(span)]) => Int(span.as_secs()),
        ("getMilliseconds", [Duration(span)]) => Int(i64::try_from(span.as_millis()).map_err(|_| OVERFLOW)?),
        (_, [Time(time)]) => return Ok(part(name, *time, TimeZone::UTC)),
        (_, [Time(time), Text(zone)]) => {
            return Ok(part(name, *time, time_zone(zone)?));
        }
        _ => return Ok(None),
    }))
}

/// The text of a value that is no list or map.
pub(crate) fn shown(value: &Val<'_>) -> Option<String> {
    Some(match value {
        Val::Null => "null".to_owned(),
        Bool(flag) => flag.to_string(),
        Int(number) => number.to_string(),
        Uint(number) => number.to_string(),
        Double(number) => number.to_string(),
        Text(text) => text.to_string(),
        Time(time) => time.to_string(),
        Duration(span) => format!("{}s", span.as_secs_f64()),
        Val::Type(name) => (*name).to_owned(),
        Val::Ip(address) => address.to_string(),
        Val::Cidr(range) => range.to_string(),
        _ => return None,
    })
}

/// Months and days count from 0, except in `getDate`.
fn part<'a>(name: &str, time: Timestamp, zone: TimeZone) -> Option<Val<'a>> {
    let local = time.to_zoned_datetime(zone);
    Some(Int(match name {
        "getFullYear" => local.year().into(),
        "getMonth" => i64::from(local.month()) - 1,
        "getDate" => local.day().into(),
        "getDayOfMonth" => i64::from(local.day()) - 1,
        "getDayOfYear" => i64::from(local.day_of_year()) - 1,
        "getDayOfWeek" => local.weekday().to_sunday_zero_offset().into(),
        "getHours" => local.hour().into(),
        "getMinutes" => local.minute().into(),
        "getSeconds" => local.second().into(),
        "getMilliseconds" => local.millisecond().into(),
        _ => return None,
    }))
}

/// A name such as `Europe/Paris`, or an offset such as `-03:30`.
fn time_zone(text: &str) -> Result<TimeZone> {
    let sign = if text.starts_with(|c: char| c.is_ascii_digit()) {
        "+"
    } else {
        ""
    };
    DateTimeParser::new()
        .parse_time_zone(format!("{sign}{text}"))
        .map_err(|error| error.to_string())
}
