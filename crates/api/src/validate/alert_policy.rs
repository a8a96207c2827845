//! Validates alert policies.

use http::Uri;

use super::meta;
use crate::{AlertException, AlertPolicy, AlertWebhook, errors::Errors, names, path::Path};

/// Every agent receives every policy.
const SPEC_BYTES_MAX: usize = 64 << 10;

pub(crate) fn check(policy: &AlertPolicy, path: &Path<'_>, errors: &mut Errors) {
    let spec = &policy.spec;
    let bytes = serde_json::to_vec(spec).map_or(0, |json| json.len());
    if bytes > SPEC_BYTES_MAX {
        errors.invalid(
            path,
            format!("has {bytes} bytes, {SPEC_BYTES_MAX} are allowed: combine exceptions with `*`"),
        );
    }
    for (index, pattern) in spec.namespaces.iter().enumerate() {
        errors.about(
            &path.field("namespaces").index(index),
            pattern,
            names::dns_label(&pattern.replace('*', "a")),
        );
    }
    for (index, one) in spec.exceptions.iter().enumerate() {
        exception(one, &path.field("exceptions").index(index), errors);
    }
    if let Some(one) = &spec.webhook {
        webhook(one, &path.field("webhook"), errors);
    }
}

fn exception(exception: &AlertException, path: &Path<'_>, errors: &mut Errors) {
    if *exception == AlertException::default() {
        errors.required(
            path,
            "would silence every alert: state rules, images, programs, destinations or ports",
        );
    }
    for (field, patterns) in [("images", &exception.images), ("programs", &exception.programs)] {
        for (index, pattern) in patterns.iter().enumerate() {
            meta::required(pattern, &path.field(field).index(index), errors);
        }
    }
    for (index, block) in exception.destinations.iter().enumerate() {
        errors.about(
            &path.field("destinations").index(index),
            block,
            names::cidr(block),
        );
    }
    for (index, port) in exception.ports.iter().enumerate() {
        meta::port(*port, &path.field("ports").index(index), errors);
    }
}

fn webhook(webhook: &AlertWebhook, path: &Path<'_>, errors: &mut Errors) {
    match (webhook.url.is_empty(), webhook.secret_name.is_empty()) {
        (false, true) if is_url(&webhook.url) => {}
        (false, true) => errors.invalid(
            &path.field("url"),
            "must be `http[s]://HOST[:PORT][/PATH]`; credentials belong in the Secret of `secretName`",
        ),
        (true, false) => meta::reference(&webhook.secret_name, &path.field("secretName"), errors),
        _ => errors.invalid(path, "needs exactly one of `url` and `secretName`"),
    }
    if webhook.ca_pem().is_none() {
        errors.invalid(
            &path.field("caBundle"),
            "is not base64: write the output of `base64 ca.crt`",
        );
    }
}

fn is_url(text: &str) -> bool {
    text.parse().is_ok_and(|url: Uri| {
        matches!(url.scheme_str(), Some("http" | "https"))
            && url
                .authority()
                .is_some_and(|to| !to.host().is_empty() && !to.as_str().contains('@'))
    })
}
