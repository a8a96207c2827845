//! Admission webhooks: HTTPS services that may change or refuse writes.

use serde::{Deserialize, Serialize};

use crate::{LabelSelector, ObjectKey, ObjectMeta, is_default};

/// Webhooks that may change or refuse objects before they are written.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct MutatingWebhookConfiguration {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// Called one after the other; configurations take their turns by name.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-merge-key" = "name")))]
    pub webhooks: Vec<Webhook>,
}

/// Webhooks that may refuse objects before they are written.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ValidatingWebhookConfiguration {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// Called side by side, after all mutating webhooks.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-merge-key" = "name")))]
    pub webhooks: Vec<Webhook>,
}

/// An admission webhook and the requests that it reviews.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct Webhook {
    /// A name of at least three parts, such as `pods.policy.example.com`.
    pub name: String,
    /// Where the webhook is.
    pub client_config: WebhookClientConfig,
    /// The webhook is called if one of these matches.
    #[serde(skip_serializing_if = "is_default")]
    pub rules: Vec<RuleWithOperations>,
    /// The action if the webhook gives no usable answer; Fail where not stated.
    pub failure_policy: WebhookFailurePolicy,
    /// Whether rules also match other versions of a resource; Equivalent where not stated.
    pub match_policy: WebhookMatchPolicy,
    /// Selects by the labels of the object's namespace; empty selects all.
    pub namespace_selector: LabelSelector,
    /// Selects by the labels of the old or the new object; empty selects all.
    pub object_selector: LabelSelector,
    /// Whether a call changes anything outside the object; required.
    #[serde(skip_serializing_if = "is_default")]
    pub side_effects: Option<SideEffectClass>,
    /// How long an answer is awaited, 1 to 30; 10 where not stated.
    pub timeout_seconds: i32,
    /// The versions of AdmissionReview that the webhook reads, best first: `v1` or `v1beta1`.
    pub admission_review_versions: Vec<String>,
    /// For mutating webhooks: whether a change by a later one leads to a second call; Never where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub reinvocation_policy: Option<ReinvocationPolicy>,
    /// The webhook is called only if all of these hold; at most 64.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-merge-key" = "name")))]
    pub match_conditions: Vec<MatchCondition>,
}

/// The address of a webhook: a URL or a Service.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct WebhookClientConfig {
    /// An `https://` URL without user, query or fragment, to which the server connects.
    #[serde(skip_serializing_if = "is_default")]
    pub url: String,
    /// A Service, reached through the agent of one of its ready pods.
    #[serde(skip_serializing_if = "is_default")]
    pub service: Option<WebhookServiceReference>,
    /// CA certificates in PEM, encoded in base64; the machine's own where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub ca_bundle: String,
}

/// The Service of a webhook. Its certificate must name `NAME.NAMESPACE.svc`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct WebhookServiceReference {
    /// The Service's namespace.
    pub namespace: String,
    /// The Service's name.
    pub name: String,
    /// The path of requests; `/` where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub path: String,
    /// The Service's port; 443 where not stated.
    pub port: i32,
}

/// Matches requests by operation and resource.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct RuleWithOperations {
    /// The operations, or `*`.
    pub operations: Vec<OperationType>,
    /// API groups, or `*`; the empty text is the core group.
    pub api_groups: Vec<String>,
    /// Versions, or `*`.
    pub api_versions: Vec<String>,
    /// Such as `pods`, `pods/status`, `*` (no subresources), `*/scale` or `*/*`.
    pub resources: Vec<String>,
    /// Restricts the rule to namespaced or cluster-scoped resources.
    pub scope: RuleScope,
}

/// The operation of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum OperationType {
    /// Any operation.
    #[serde(rename = "*")]
    All,
    /// Creates an object, an eviction or a binding.
    #[serde(rename = "CREATE")]
    Create,
    /// Replaces or patches an object.
    #[serde(rename = "UPDATE")]
    Update,
    /// Deletes an object.
    #[serde(rename = "DELETE")]
    Delete,
    /// Opens exec, attach or port-forward to a pod.
    #[serde(rename = "CONNECT")]
    Connect,
}

/// The resources that a rule matches.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum RuleScope {
    /// All.
    #[default]
    #[serde(rename = "*")]
    All,
    /// Cluster-scoped ones, including namespaces.
    Cluster,
    /// Resources in namespaces.
    Namespaced,
}

/// The action if a webhook gives no usable answer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum WebhookFailurePolicy {
    /// The request fails.
    #[default]
    Fail,
    /// The request goes on, with a warning.
    Ignore,
}

/// How rules match versions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum WebhookMatchPolicy {
    /// Any served version of the resource matches.
    #[default]
    Equivalent,
    /// Only the request's version matches.
    Exact,
}

/// The side effects of a webhook.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum SideEffectClass {
    /// The webhook has no side effects.
    None,
    /// The webhook has no side effects in a dry run.
    NoneOnDryRun,
}

/// Whether a mutating webhook is called a second time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum ReinvocationPolicy {
    /// It is called once.
    Never,
    /// It is called again if a later webhook has changed the object.
    IfNeeded,
}

impl Webhook {
    /// The version of AdmissionReview to send: the webhook's first choice that skep has.
    pub fn review_version(&self) -> Option<&str> {
        let mut versions = self.admission_review_versions.iter().map(String::as_str);
        versions.find(|version| matches!(*version, "v1" | "v1beta1"))
    }
}

impl WebhookClientConfig {
    /// The decoded `caBundle`; `None` if it is not base64.
    pub fn ca_pem(&self) -> Option<Vec<u8>> {
        crate::public_key::decode_wrapped(&self.ca_bundle)
    }
}

impl WebhookServiceReference {
    /// The Service and its port.
    pub fn address(&self) -> (ObjectKey, u16) {
        (
            ObjectKey::new(&self.namespace, &self.name),
            self.port.try_into().unwrap_or_default(),
        )
    }
}

impl Default for Webhook {
    fn default() -> Self {
        Self {
            name: String::new(),
            client_config: WebhookClientConfig::default(),
            rules: Vec::new(),
            failure_policy: WebhookFailurePolicy::default(),
            match_policy: WebhookMatchPolicy::default(),
            namespace_selector: LabelSelector::default(),
            object_selector: LabelSelector::default(),
            side_effects: None,
            timeout_seconds: 10,
            admission_review_versions: Vec::new(),
            reinvocation_policy: None,
            match_conditions: Vec::default(),
        }
    }
}

impl Default for WebhookServiceReference {
    fn default() -> Self {
        Self {
            namespace: String::new(),
            name: String::new(),
            path: String::new(),
            port: 443,
        }
    }
}

/// A condition on a request.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct MatchCondition {
    /// Identifies the condition in messages.
    pub name: String,
    /// CEL that yields a boolean, with `object`, `oldObject` and `request`.
    pub expression: String,
}
