//! Reads typed values from the YAML inside an annotation, with an error at the exact path of each wrong one.

use std::{ops::RangeInclusive, time::Duration};

use serde_json::{Map, Value};

use crate::{IntOrString, Reason, errors::Errors, names, path::Path, suggest};

/// The longest pause, interval or deadline.
const DURATION_MAX: Duration = Duration::from_secs(30 * 24 * 3600);

/// A value, or what is wrong with it.
pub(crate) type Read<T> = Result<T, String>;

/// A mapping that is being read.
pub(crate) struct Fields<'a> {
    entries: &'a Map<String, Value>,
    path: &'a Path<'a>,
    errors: &'a mut Errors,
}

impl<'a> Fields<'a> {
    /// Reports the fields that are not among the `known` ones; `None` if the value is no mapping.
    pub(crate) fn of(
        value: &'a Value,
        known: &[&str],
        path: &'a Path<'a>,
        errors: &'a mut Errors,
    ) -> Option<Self> {
        let Some(entries) = value.as_object() else {
            errors.push(
                path,
                Reason::WrongType,
                format!("should be a mapping with the fields {}", known.join(", ")),
            );
            return None;
        };
        for name in entries.keys().filter(|name| !known.contains(&name.as_str())) {
            errors.push(&path.field(name), Reason::Unknown, unknown("field", name, known));
        }
        Some(Self {
            entries,
            path,
            errors,
        })
    }

    pub(crate) fn optional<T>(&mut self, name: &str, read: impl Fn(&Value) -> Read<T>) -> Option<T> {
        reported(read(self.entries.get(name)?), &self.path.field(name), self.errors)
    }

    pub(crate) fn required<T>(&mut self, name: &str, read: impl Fn(&Value) -> Read<T>) -> Option<T> {
        if !self.entries.contains_key(name) {
            self.errors.required(&self.path.field(name), "is missing");
        }
        self.optional(name, read)
    }

    /// Reports an error of the mapping as a whole.
    pub(crate) fn invalid(&mut self, message: &str) {
        self.errors.invalid(self.path, message);
    }
}

pub(crate) fn reported<T>(read: Read<T>, path: &Path<'_>, errors: &mut Errors) -> Option<T> {
    read.map_err(|message| errors.invalid(path, message)).ok()
}

/// The message for a name that is not among the `known` ones.
pub(crate) fn unknown(noun: &str, name: &str, known: &[&str]) -> String {
    match suggest::closest(name, known.iter().copied()) {
        Some(near) => format!("is not a known {noun}; did you mean `{near}`?"),
        None => format!("is not a known {noun}; write one of {}", known.join(", ")),
    }
}

pub(crate) fn text(value: &Value) -> Read<String> {
    match value {
        Value::String(text) if text.is_empty() => Err("may not be empty".to_owned()),
        Value::String(text) => Ok(text.clone()),
        _ => Err("should be a string: put it in quotes".to_owned()),
    }
}

/// The name of an object.
pub(crate) fn name(value: &Value) -> Read<String> {
    let name = text(value)?;
    match names::dns_subdomain(&name) {
        Some(problem) => Err(format!("`{name}` {problem}")),
        None => Ok(name),
    }
}

pub(crate) fn whole(range: RangeInclusive<u16>) -> impl Fn(&Value) -> Read<u16> {
    move |value| {
        let number = value.as_u64().and_then(|number| u16::try_from(number).ok());
        let wrong = || {
            format!(
                "{value} is not a whole number from {} to {}",
                range.start(),
                range.end()
            )
        };
        number.filter(|number| range.contains(number)).ok_or_else(wrong)
    }
}

pub(crate) fn number(value: &Value) -> Read<f64> {
    value.as_f64().ok_or_else(|| format!("{value} is not a number"))
}

pub(crate) fn duration(value: &Value) -> Read<Duration> {
    let text = bare(value);
    let duration = crate::duration::parse(&text)?;
    if duration > DURATION_MAX {
        return Err(format!(
            "`{text}` is longer than the limit of {}h",
            DURATION_MAX.as_secs() / 3600
        ));
    }
    Ok(duration)
}

/// A count, or a percentage of at most 100%.
pub(crate) fn share(value: &Value) -> Read<IntOrString> {
    let text = bare(value);
    let share = text
        .parse()
        .map_or_else(|_| text.as_str().into(), IntOrString::Int);
    match (&share, share.percent()) {
        (IntOrString::Int(0..), _) | (_, Some(..=100)) => Ok(share),
        _ => Err(format!(
            "`{text}` is neither a number of pods nor a percentage up to 100%"
        )),
    }
}

/// The value as it was written, without quotes.
fn bare(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}
