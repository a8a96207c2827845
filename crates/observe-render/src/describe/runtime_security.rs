//! Alert policies and the pod security configuration.

use serde_json::json;
use skep_admission_pod_security::Policy;
use skep_api::{AlertPolicy, PodSecurityConfiguration};

use super::{labels, names, page::Page};

pub(super) fn alert_policy(page: &mut Page, AlertPolicy { metadata, spec }: &AlertPolicy) {
    names(page, metadata);
    labels(page, 0, metadata);
    if spec.namespaces.is_empty() {
        page.field(0, "Namespaces", "all");
    } else {
        page.list(0, "Namespaces", &spec.namespaces);
    }
    let rules = spec.active_rules().iter();
    page.list(
        0,
        "Rules",
        rules.map(|rule| format!("{rule}: {}", skep_observe_alerts::explanation(*rule))),
    );
    page.list(
        0,
        "Exceptions",
        spec.exceptions.iter().map(|one| json!(one).to_string()),
    );
    let webhook = spec
        .webhook
        .as_ref()
        .map(|webhook| match webhook.secret_name.as_str() {
            "" => webhook.url.clone(),
            name => format!("in the Secret kube-system/{name}"),
        });
    page.list(0, "Webhook", webhook);
}

pub(super) fn pod_security(page: &mut Page, configuration: &PodSecurityConfiguration) {
    let PodSecurityConfiguration { metadata, spec } = configuration;
    let policy = Policy::from(spec);
    names(page, metadata);
    labels(page, 0, metadata);
    page.field(0, "Enforce", policy.enforce.to_string());
    page.field(0, "Warn", policy.warn.to_string());
    page.field(0, "Audit", policy.audit.to_string());
    page.field(
        0,
        "Harden",
        if policy.is_strict {
            "strict".to_owned()
        } else {
            policy.harden.to_string()
        },
    );
    page.list(0, "Exempt Namespaces", &spec.exemptions.namespaces);
    page.list(0, "Exempt Users", &spec.exemptions.usernames);
}
