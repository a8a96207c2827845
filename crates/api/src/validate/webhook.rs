//! Validates the configurations of admission webhooks.

use std::collections::BTreeSet;

use http::{Uri, uri::PathAndQuery};

use super::{meta, selector};
use crate::{
    MatchCondition, MutatingWebhookConfiguration, RuleWithOperations, ValidatingWebhookConfiguration,
    Webhook, WebhookClientConfig, WebhookServiceReference, errors::Errors, names, path::Path,
};

const CONDITIONS_MAX: usize = 64;

pub(crate) fn mutating(configuration: &MutatingWebhookConfiguration, root: &Path<'_>, errors: &mut Errors) {
    webhooks(&configuration.webhooks, &root.field("webhooks"), errors);
}

pub(crate) fn validating(
    configuration: &ValidatingWebhookConfiguration,
    root: &Path<'_>,
    errors: &mut Errors,
) {
    let list = root.field("webhooks");
    webhooks(&configuration.webhooks, &list, errors);
    for (index, webhook) in configuration.webhooks.iter().enumerate() {
        if webhook.reinvocation_policy.is_some() {
            errors.forbidden(
                &list.index(index).field("reinvocationPolicy"),
                "is for mutating webhooks: leave it out",
            );
        }
    }
}

fn webhooks(webhooks: &[Webhook], list: &Path<'_>, errors: &mut Errors) {
    let mut seen = BTreeSet::new();
    for (index, one) in webhooks.iter().enumerate() {
        let path = list.index(index);
        if !seen.insert(&one.name) {
            errors.duplicate(&path.field("name"), &one.name);
        }
        webhook(one, &path, errors);
    }
}

fn webhook(webhook: &Webhook, path: &Path<'_>, errors: &mut Errors) {
    let name = &webhook.name;
    let short =
        (name.split('.').count() < 3).then(|| "needs three parts, as in `pods.example.com`".to_owned());
    errors.about(&path.field("name"), name, names::dns_subdomain(name).or(short));
    client(&webhook.client_config, &path.field("clientConfig"), errors);
    for (index, one) in webhook.rules.iter().enumerate() {
        rule(one, &path.field("rules").index(index), errors);
    }
    selector::check(
        &webhook.namespace_selector,
        &path.field("namespaceSelector"),
        errors,
    );
    selector::check(&webhook.object_selector, &path.field("objectSelector"), errors);
    conditions(&webhook.match_conditions, &path.field("matchConditions"), errors);
    if webhook.side_effects.is_none() {
        errors.required(
            &path.field("sideEffects"),
            "is missing; write `None` or `NoneOnDryRun`",
        );
    }
    if !(1..=30).contains(&webhook.timeout_seconds) {
        errors.invalid(
            &path.field("timeoutSeconds"),
            format!("{} is not between 1 and 30", webhook.timeout_seconds),
        );
    }
    if webhook.review_version().is_none() {
        errors.required(
            &path.field("admissionReviewVersions"),
            "must list `v1` or `v1beta1`",
        );
    }
}

pub(super) fn client(config: &WebhookClientConfig, path: &Path<'_>, errors: &mut Errors) {
    match (&config.service, config.url.is_empty()) {
        (Some(reference), true) => service(reference, &path.field("service"), errors),
        (None, false) if is_plain_https(&config.url) => {}
        (None, false) => errors.invalid(
            &path.field("url"),
            "must be `https://HOST[:PORT][/PATH]`, without user, query or fragment",
        ),
        _ => errors.invalid(path, "needs exactly one of `url` and `service`"),
    }
    meta::base64(&config.ca_bundle, &path.field("caBundle"), errors);
}

fn is_plain_https(url: &str) -> bool {
    let has_host = |uri: Uri| {
        uri.authority()
            .is_some_and(|to| !to.host().is_empty() && !to.as_str().contains('@'))
    };
    url.starts_with("https://") && !url.contains(['?', '#']) && url.parse().is_ok_and(has_host)
}

fn service(service: &WebhookServiceReference, path: &Path<'_>, errors: &mut Errors) {
    for (field, name) in [("namespace", &service.namespace), ("name", &service.name)] {
        meta::loose_reference(name, &path.field(field), errors);
    }
    if !(1..=65535).contains(&service.port) {
        errors.invalid(
            &path.field("port"),
            format!("{} is not between 1 and 65535", service.port),
        );
    }
    let text = &service.path;
    let is_path = text.starts_with('/')
        && text
            .parse()
            .is_ok_and(|parsed: PathAndQuery| parsed.path() == text);
    if !text.is_empty() && !is_path {
        errors.invalid(
            &path.field("path"),
            "must be a path such as `/validate`, without query",
        );
    }
}

pub(super) fn rule(rule: &RuleWithOperations, path: &Path<'_>, errors: &mut Errors) {
    for (field, is_empty) in [
        ("operations", rule.operations.is_empty()),
        ("apiGroups", rule.api_groups.is_empty()),
        ("apiVersions", rule.api_versions.is_empty()),
        ("resources", rule.resources.is_empty()),
    ] {
        if is_empty {
            errors.required(&path.field(field), "is missing; `[\"*\"]` matches all");
        }
    }
    for (field, words) in [
        ("apiVersions", &rule.api_versions),
        ("resources", &rule.resources),
    ] {
        for (index, word) in words.iter().enumerate() {
            meta::required(word, &path.field(field).index(index), errors);
        }
    }
}

pub(super) fn conditions(conditions: &[MatchCondition], path: &Path<'_>, errors: &mut Errors) {
    meta::at_most(conditions.len(), CONDITIONS_MAX, path, errors);
    meta::distinct(conditions, |one| one.name.clone(), path, errors);
    for (index, condition) in conditions.iter().enumerate() {
        let path = path.index(index);
        errors.about(
            &path.field("name"),
            &condition.name,
            names::qualified_name(&condition.name),
        );
        meta::required(condition.expression.trim(), &path.field("expression"), errors);
    }
}
