//! Webhook configurations.

use skep_api::{LabelSelector, ObjectMeta, RuleWithOperations, Webhook, WebhookServiceReference};
use skep_controllers::ready_pods;
use skep_state::State;

use super::{labels, names, page::Page};

pub(super) fn configuration(page: &mut Page, state: &State, meta: &ObjectMeta, webhooks: &[Webhook]) {
    names(page, meta);
    labels(page, 0, meta);
    page.heading(0, "Webhooks");
    let selected = |selector: &LabelSelector| {
        if selector.is_empty() {
            "all".to_owned()
        } else {
            selector.to_string()
        }
    };
    for webhook in webhooks {
        page.heading(1, &webhook.name);
        match &webhook.client_config.service {
            Some(reference) => page.field(2, "Service", service(state, reference)),
            None => page.field(2, "URL", &webhook.client_config.url),
        }
        page.list(2, "Rules", webhook.rules.iter().map(rule));
        page.field(2, "Namespaces", selected(&webhook.namespace_selector));
        page.field(2, "Objects", selected(&webhook.object_selector));
        page.field(2, "Failure Policy", format!("{:?}", webhook.failure_policy));
        page.field(2, "Timeout", format!("{}s", webhook.timeout_seconds));
    }
}

fn service(state: &State, reference: &WebhookServiceReference) -> String {
    let (key, port) = reference.address();
    let health = ready_pods(state, &key, port).map_or_else(|why| why, |pods| format!("{} ready", pods.len()));
    format!("{key}:{port}{} ({health})", reference.path)
}

/// `[Create, Update] of deployments in ["apps"], version v1`.
fn rule(rule: &RuleWithOperations) -> String {
    let resources = rule.resources.join(", ");
    let versions = rule.api_versions.join(", ");
    format!(
        "{:?} of {resources} in {:?}, version {versions}",
        rule.operations, rule.api_groups
    )
}
