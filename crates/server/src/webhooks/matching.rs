//! Decides which webhooks a request concerns.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::Value;
use skep_api::{
    Certificate, Kind, LabelSelector, Namespace, Object, ObjectKey, OperationType, RuleScope,
    RuleWithOperations, Secret, Service, Webhook, WebhookMatchPolicy,
};
use skep_state::State;

use super::Request;

/// No webhook reviews these, so that any webhook can be removed.
const CONFIGURATIONS: [Kind; 2] = [
    Kind::MutatingWebhookConfiguration,
    Kind::ValidatingWebhookConfiguration,
];

/// The annotation by which charts made for cert-manager name the Certificate of their webhooks.
const CA_FROM: &str = "cert-manager.io/inject-ca-from";

type Labels = BTreeMap<String, String>;

/// A webhook with a rule that matches a request.
pub(crate) struct Hook {
    pub webhook: Webhook,
    /// As `KIND/NAME`.
    pub configuration: String,
    /// The version of the resource that the rule names.
    pub version: String,
}

/// The mutating and the validating webhooks for a request, in the order of their calls.
pub(crate) fn hooks(state: &State, request: &Request<'_>) -> [Vec<Hook>; 2] {
    if CONFIGURATIONS.contains(&request.kind) {
        return Default::default();
    }
    CONFIGURATIONS.map(|kind| {
        let mut hooks = Vec::new();
        for configuration in state.objects(kind, None) {
            hooks.extend(webhooks(configuration).iter().filter_map(|webhook| {
                Some(Hook {
                    version: version(state, &webhook.rules, webhook.match_policy, request)?,
                    configuration: format!("{}/{}", kind.singular(), configuration.meta().name),
                    webhook: with_ca(state, configuration, webhook.clone()),
                })
            }));
        }
        hooks
    })
}

fn webhooks(configuration: &Object) -> &[Webhook] {
    match configuration {
        Object::MutatingWebhookConfiguration(one) => &one.webhooks,
        Object::ValidatingWebhookConfiguration(one) => &one.webhooks,
        _ => &[],
    }
}

/// Looked up for each request, so that a new CA counts at once.
fn with_ca(state: &State, configuration: &Object, mut webhook: Webhook) -> Webhook {
    let ca = configuration
        .meta()
        .annotations
        .get(CA_FROM)
        .and_then(|reference| {
            let (namespace, name) = reference.split_once('/')?;
            let certificate = state.get::<Certificate>(&ObjectKey::new(namespace, name))?;
            state
                .get::<Secret>(&ObjectKey::new(namespace, &certificate.spec.secret_name))?
                .data
                .get(skep_server_certificates::CA)
        });
    if let Some(ca) = ca {
        webhook.client_config.ca_bundle.clone_from(ca);
    }
    webhook
}

/// The version in which the rules want to see the request; `None` if not at all.
pub(super) fn version(
    state: &State,
    rules: &[RuleWithOperations],
    policy: WebhookMatchPolicy,
    request: &Request<'_>,
) -> Option<String> {
    let mut versions = vec![request.version];
    if let (WebhookMatchPolicy::Equivalent, Some(definition)) =
        (policy, state.catalog().definition(request.kind))
    {
        versions.extend(
            definition
                .versions()
                .into_iter()
                .map(|version| version.name.as_str()),
        );
    }
    let is_named = |version: &&str| rules.iter().any(|rule| matches(rule, request, version));
    versions.into_iter().find(is_named).map(str::to_owned)
}

fn matches(rule: &RuleWithOperations, request: &Request<'_>, version: &str) -> bool {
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
        && rule
            .api_groups
            .iter()
            .any(|group| fits(group, request.kind.group()))
        && rule.api_versions.iter().any(|one| fits(one, version))
        && rule.resources.iter().any(|pattern| {
            let (resource, subresource) = pattern.split_once('/').unwrap_or((pattern, ""));
            fits(resource, request.kind.plural()) && fits(subresource, request.subresource)
        })
}

impl Hook {
    /// True if both selectors match. `versions` are the new and the old object, or `null`.
    pub(crate) fn selects(&self, state: &State, request: &Request<'_>, versions: [&Value; 2]) -> bool {
        selects(
            state,
            request,
            versions,
            &self.webhook.namespace_selector,
            &self.webhook.object_selector,
        )
    }

    /// Also true outside of namespaces.
    pub(crate) fn selects_namespace(&self, state: &State, name: &str) -> bool {
        selects_namespace(state, name, &self.webhook.namespace_selector)
    }

    /// True for the webhook's own Service, the pods that it selects and their workloads: a webhook that is down must not
    /// prevent its repair. Whoever may write those controls the webhook anyway.
    pub(crate) fn depends_on(&self, state: &State, request: &Request<'_>, new: &Value) -> bool {
        let reference = self.webhook.client_config.service.as_ref();
        let Some(own) = reference.filter(|own| own.namespace == request.key.namespace) else {
            return false;
        };
        let live = state
            .object(request.kind, request.key)
            .map(|live| live.to_value());
        let object = live.as_ref().unwrap_or(new);
        let labels = match request.kind {
            Kind::Service => return own.name == request.key.name,
            Kind::Pod => labels(object),
            Kind::Deployment | Kind::ReplicaSet | Kind::StatefulSet | Kind::DaemonSet => {
                labels(&object["spec"]["template"])
            }
            _ => return false,
        };
        state
            .get::<Service>(&ObjectKey::new(&own.namespace, &own.name))
            .is_some_and(|service| {
                let selector = &service.spec.selector;
                !selector.is_empty() && selector.iter().all(|(key, value)| labels.get(key) == Some(value))
            })
    }
}

/// As [`Hook::selects`], for any two selectors.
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

fn labels(document: &Value) -> Labels {
    Labels::deserialize(&document["metadata"]["labels"]).unwrap_or_default()
}
