//! Validates telemetry exports.

use http::{Uri, uri::Authority};

use super::application_source::within;
use crate::{TelemetryExportSpec, TelemetryProtocol, errors::Errors, names, path::Path};

/// Every request repeats them.
const ATTRIBUTES_BYTES_MAX: usize = 8 << 10;

/// Every agent receives them.
const NAMESPACES_MAX: usize = 1000;

pub(crate) fn check(spec: &TelemetryExportSpec, path: &Path<'_>, errors: &mut Errors) {
    // The URL is not quoted: it may have a password.
    if let Some(problem) = endpoint(spec) {
        errors.invalid(&path.field("endpoint"), problem);
    }
    let secret = &spec.headers_secret_name;
    let interval = &spec.interval;
    if !secret.is_empty() {
        errors.about(
            &path.field("headersSecretName"),
            secret,
            names::dns_subdomain(secret),
        );
    }
    if !interval.is_empty() {
        errors.about(&path.field("interval"), interval, within(interval, 1..=24 * 3600));
    }
    if spec.ca_pem().is_none() {
        errors.invalid(
            &path.field("caBundle"),
            "is not base64: write the output of `base64 ca.crt`",
        );
    }
    if spec
        .buffer_size
        .as_ref()
        .is_some_and(|size| size.units() < 1 << 20)
    {
        errors.invalid(&path.field("bufferSize"), "must be at least 1Mi");
    }
    let list = path.field("namespaces");
    if spec.namespaces.len() > NAMESPACES_MAX {
        errors.invalid(
            &list,
            format!("may have {NAMESPACES_MAX} entries: combine them with `*`"),
        );
    }
    for (index, pattern) in spec.namespaces.iter().enumerate() {
        errors.about(
            &list.index(index),
            pattern,
            names::dns_label(&pattern.replace('*', "a")),
        );
    }
    let list = path.field("metrics");
    for (index, pattern) in spec.metrics.iter().enumerate() {
        let is_name = !pattern.is_empty()
            && pattern
                .chars()
                .all(|c| c.is_ascii_alphanumeric() || "_*".contains(c));
        let problem = "must be a metric's name, with `*` for any text, such as container_*";
        errors.about(
            &list.index(index),
            pattern,
            (!is_name).then(|| problem.to_owned()),
        );
    }
    let bytes: usize = spec
        .attributes
        .iter()
        .map(|(key, value)| key.len() + value.len())
        .sum();
    if bytes > ATTRIBUTES_BYTES_MAX || spec.attributes.contains_key("") {
        errors.invalid(
            &path.field("attributes"),
            "must have names, and at most 8 KiB together",
        );
    }
}

fn endpoint(spec: &TelemetryExportSpec) -> Option<&'static str> {
    let is_plain = |url: &Uri| {
        let has_host = url
            .authority()
            .is_some_and(|to| !to.host().is_empty() && !to.as_str().contains('@'));
        matches!(url.scheme_str(), Some("http" | "https")) && has_host && !spec.endpoint.contains(['?', '#'])
    };
    let Some(url) = spec.endpoint.parse().ok().filter(is_plain) else {
        return Some(
            "must be `http[s]://HOST[:PORT][/PATH]`; credentials belong in the Secret of `headersSecretName`",
        );
    };
    let has_bad_port =
        |to: &Authority| to.as_str().trim_end_matches(':') != to.host() && to.port_u16().unwrap_or(0) == 0;
    if url.authority().is_some_and(has_bad_port) {
        return Some("must have a port from 1 to 65535, or none");
    }
    let path = url.path().trim_end_matches('/');
    if ["/v1/metrics", "/v1/logs", "/v1/traces"]
        .iter()
        .any(|end| path.ends_with(end))
    {
        return Some("must end before `/v1/`: skep appends /v1/metrics and /v1/logs");
    }
    (spec.protocol == TelemetryProtocol::Grpc && !path.is_empty()).then_some("must have no path for GRPC")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_endpoint_has_a_possible_port_or_none() {
        let is_valid = |url: &str| {
            let spec = serde_json::from_value(serde_json::json!({ "endpoint": url }));
            endpoint(&spec.unwrap()).is_none()
        };
        for url in [
            "http://a",
            "http://a:/b",
            "https://a:65535",
            "http://[::1]",
            "http://[::]:4318",
        ] {
            assert!(is_valid(url), "{url}");
        }
        for url in [
            "http://a:0",
            "http://a:65536",
            "http://a:otlp",
            "http://[::1]:43180000",
        ] {
            assert!(!is_valid(url), "{url}");
        }
    }
}
