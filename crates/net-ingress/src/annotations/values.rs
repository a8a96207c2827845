//! Values of annotations.

use std::time::Duration;

use http::{HeaderName, HeaderValue, StatusCode};
use skep_api::duration;
use skep_net_gateway::nginx::HeaderDirective;

use super::{AnnotationError, Template};

/// The longest timeout: ten years stand for "never", and can be added to any instant.
const TIMEOUT_MAX: Duration = Duration::from_secs(10 * 365 * 24 * 3600);

pub(super) fn flag(value: &str) -> Result<bool, AnnotationError> {
    match value.to_ascii_lowercase().as_str() {
        "true" | "on" | "1" => Ok(true),
        "false" | "off" | "0" | "" => Ok(false),
        _ => Err(AnnotationError::Value("write true or false".to_owned())),
    }
}

pub(super) fn number(value: &str) -> Result<u32, AnnotationError> {
    value
        .parse()
        .map_err(|_| AnnotationError::Value("write a whole number".to_owned()))
}

/// Seconds, or a duration with its unit.
pub(super) fn seconds(value: &str) -> Result<Duration, AnnotationError> {
    match duration::parse(value) {
        Ok(duration) if !duration.is_zero() => Ok(duration.min(TIMEOUT_MAX)),
        _ => Err(AnnotationError::Value("write seconds, such as 60".to_owned())),
    }
}

/// Bytes, with `k`, `m` or `g` for the powers of 1024; `None` for 0, which means any size.
pub(super) fn size(value: &str) -> Result<Option<u64>, AnnotationError> {
    let (digits, shift) = match value.to_ascii_lowercase().strip_suffix(['k', 'm', 'g']) {
        None => (value.to_owned(), 0),
        Some(digits) => {
            let shift = match value.as_bytes().last() {
                Some(b'k' | b'K') => 10,
                Some(b'm' | b'M') => 20,
                _ => 30,
            };
            (digits.to_owned(), shift)
        }
    };
    let wrong = || AnnotationError::Value("write a size such as 8m".to_owned());
    let count: u64 = digits.parse().map_err(|_| wrong())?;
    let bytes = count.checked_mul(1 << shift).ok_or_else(wrong)?;
    Ok((bytes > 0).then_some(bytes))
}

pub(super) fn header(value: &str) -> Result<HeaderValue, AnnotationError> {
    HeaderValue::from_bytes(value.as_bytes())
        .map_err(|_| AnnotationError::Value("it is no value of a header".to_owned()))
}

pub(super) fn header_name(name: &str) -> Result<HeaderName, AnnotationError> {
    name.parse()
        .map_err(|_| AnnotationError::Value(format!("`{name}` is not the name of a header")))
}

pub(super) fn header_names(value: &str) -> Result<Vec<HeaderName>, AnnotationError> {
    if items(value).count() > HeaderDirective::HEADERS_MAX {
        return Err(AnnotationError::Value(format!(
            "write at most {} names",
            HeaderDirective::HEADERS_MAX
        )));
    }
    items(value).map(header_name).collect()
}

/// The value of a header, with nginx's variables.
pub(super) fn template(value: &str) -> Result<Template, AnnotationError> {
    header(value)?;
    Template::parse(value).map_err(AnnotationError::Value)
}

/// True for the first of two words, false for the second.
pub(super) fn either(value: &str, first: &str, second: &str) -> Result<bool, AnnotationError> {
    let is_known = value == first || value == second;
    is_known
        .then(|| value == first)
        .ok_or_else(|| AnnotationError::Value(format!("write {first} or {second}")))
}

pub(super) fn error_statuses(value: &str) -> Result<Vec<StatusCode>, AnnotationError> {
    let status = |item: &str| {
        item.parse::<StatusCode>()
            .ok()
            .filter(|status| (300..600).contains(&status.as_u16()))
    };
    let statuses: Option<_> = items(value).map(status).collect();
    statuses.ok_or_else(|| AnnotationError::Value("write statuses such as 404,503".to_owned()))
}

pub(super) fn items(value: &str) -> impl Iterator<Item = &str> {
    value.split(',').map(str::trim).filter(|item| !item.is_empty())
}

pub(super) fn redirect(value: &str) -> Result<StatusCode, AnnotationError> {
    value
        .parse::<StatusCode>()
        .ok()
        .filter(StatusCode::is_redirection)
        .ok_or_else(|| AnnotationError::Value("write a status of a redirect, such as 308".to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_have_the_units_of_nginx() {
        let read = |value: &str| size(value).ok();
        assert_eq!(read("0"), Some(None));
        assert_eq!(read("512"), Some(Some(512)));
        assert_eq!(read("8K"), Some(Some(8192)));
        assert_eq!(read("2g"), Some(Some(2 << 30)));
        assert_eq!(read("2t"), None);
        assert_eq!(read("99999999999g"), None);
    }
}
