//! Matches a request against the rules and selectors of webhooks and admission policies.

use serde::Deserialize;
use serde_json::Value;
use skep_api::{
    Kind, LabelSelector, Namespace, ObjectKey, OperationType, RuleScope, RuleWithOperations, StringMap,
    WebhookMatchPolicy,
};
use skep_state::State;

use super::{request::Request, view::View};

type Labels = StringMap;

/// The version in which the rules want to see the request; `None` if not at all.
pub(super) fn view(
    state: &State,
    rules: &[RuleWithOperations],
    policy: WebhookMatchPolicy,
    request: &Request<'_>,
) -> Option<View> {
    View::all(state, policy, request).find(|view| rules.iter().any(|rule| matches(rule, request, view)))
}

fn matches(rule: &RuleWithOperations, request: &Request<'_>, view: &View) -> bool {
    let fits = |pattern: &str, text: &str| pattern == "*" || pattern == text;
    let scope = if request.kind.namespaced() {
        RuleScope::Namespaced
    } else {
        RuleScope::Cluster
    };
    [RuleScope::All, scope].contains(&rule.scope)
        && rule
            .operations
            .iter()
            .any(|one| [OperationType::All, request.operation].contains(one))
        && rule.api_groups.iter().any(|group| fits(group, view.group))
        && rule.api_versions.iter().any(|one| fits(one, &view.version))
        && rule.resources.iter().any(|pattern| {
            let (resource, subresource) = pattern.split_once('/').unwrap_or((pattern, ""));
            fits(resource, request.kind.plural()) && fits(subresource, request.subresource)
        })
}

/// True if both selectors match. `versions` are the new and the old object, or `null`.
pub(super) fn selects(
    state: &State,
    request: &Request<'_>,
    versions: [&Value; 2],
    namespaces: &LabelSelector,
    objects: &LabelSelector,
) -> bool {
    let own = versions
        .iter()
        .filter(|version| version.get("metadata").is_some());
    let own: Vec<Labels> = own.map(|version| labels(version)).collect();
    let in_namespace = match request.kind {
        Kind::Namespace => own.first().is_none_or(|labels| namespaces.matches(labels)),
        _ => selects_namespace(state, &request.key.namespace, namespaces),
    };
    in_namespace && (objects.is_empty() || own.iter().any(|labels| objects.matches(labels)))
}

fn selects_namespace(state: &State, name: &str, selector: &LabelSelector) -> bool {
    let namespace = state.get::<Namespace>(&ObjectKey::cluster(name));
    namespace.is_none_or(|namespace| selector.matches(&namespace.metadata.labels))
}

pub(super) fn labels(document: &Value) -> Labels {
    Labels::deserialize(&document["metadata"]["labels"]).unwrap_or_default()
}
