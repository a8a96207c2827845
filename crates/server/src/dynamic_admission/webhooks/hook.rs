//! Decides which webhooks a request concerns.

use serde_json::Value;
use skep_api::{EndpointSlice, Kind, Object, ObjectKey, Service, Webhook};
use skep_state::State;

use crate::{
    dynamic_admission::{
        matching::{labels, selects, view},
        request::Request,
        view::View,
    },
    outbound::injected_ca,
};

/// No webhook reviews these, so that any webhook can be removed.
const CONFIGURATIONS: [Kind; 2] = [
    Kind::MutatingWebhookConfiguration,
    Kind::ValidatingWebhookConfiguration,
];

/// A webhook with a rule that matches a request.
pub(crate) struct Hook {
    pub webhook: Webhook,
    /// As `KIND/NAME`.
    pub configuration: String,
    /// The version of the resource that the rule names.
    pub view: View,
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
                    view: view(state, &webhook.rules, webhook.match_policy, request)?,
                    configuration: format!("{}/{}", kind.singular(), configuration.meta().name),
                    webhook: with_ca(state, configuration, webhook.clone()),
                })
            }));
        }
        hooks
    })
}

/// A webhook as it is now, by [`Hook::configuration`] and its own name.
pub(super) fn named(state: &State, configuration: &str, name: &str) -> Option<Webhook> {
    let (kind, object) = configuration.split_once('/')?;
    let kind = CONFIGURATIONS.into_iter().find(|one| one.singular() == kind)?;
    let configuration = state.object(kind, &ObjectKey::cluster(object))?;
    let webhook = webhooks(configuration)
        .iter()
        .find(|webhook| webhook.name == name)?;
    Some(with_ca(state, configuration, webhook.clone()))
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
    if let Some(ca) = injected_ca(state, configuration.meta()) {
        webhook.client_config.ca_bundle.clone_from(ca);
    }
    webhook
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

    /// True for the webhook's own Service and its endpoints, the pods that it selects and their workloads: a webhook that is down must not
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
            Kind::Service | Kind::Endpoints => return own.name == request.key.name,
            Kind::EndpointSlice => return labels(object).get(EndpointSlice::SERVICE_NAME) == Some(&own.name),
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
