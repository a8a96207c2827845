//! Validating admission policies: rules in CEL that the server evaluates for each write.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{
    Condition, LabelSelector, MatchCondition, ObjectMeta, OperationType, RuleScope, RuleWithOperations,
    WebhookFailurePolicy, WebhookMatchPolicy, is_default,
};

/// Expressions that objects have to satisfy. It has no effect without a binding.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ValidatingAdmissionPolicy {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// Desired state.
    pub spec: ValidatingAdmissionPolicySpec,
    /// Observed state.
    pub status: ValidatingAdmissionPolicyStatus,
}

/// The requests that a policy concerns, and its rules.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ValidatingAdmissionPolicySpec {
    /// The kind of the objects that bindings supply as `params`.
    #[serde(skip_serializing_if = "is_default")]
    pub param_kind: Option<ParamKind>,
    /// The requests that the policy concerns; required.
    #[serde(skip_serializing_if = "is_default")]
    pub match_constraints: Option<MatchResources>,
    /// All of these have to hold.
    #[serde(skip_serializing_if = "is_default")]
    pub validations: Vec<Validation>,
    /// The handling of an expression that cannot be evaluated; Fail where not stated.
    pub failure_policy: WebhookFailurePolicy,
    /// Values for the request's entry in the audit log.
    #[serde(skip_serializing_if = "is_default")]
    pub audit_annotations: Vec<AuditAnnotation>,
    /// The policy concerns a request only if all of these hold; at most 64.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-merge-key" = "name")))]
    pub match_conditions: Vec<MatchCondition>,
    /// Expressions that others can use as `variables.NAME`.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-merge-key" = "name")))]
    pub variables: Vec<Variable>,
}

/// The kind of a policy's parameters.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
#[cfg_attr(test, schemars(extend("x-kubernetes-map-type" = "atomic")))]
pub struct ParamKind {
    /// Such as `v1` or `example.com/v1`.
    #[serde(skip_serializing_if = "is_default")]
    pub api_version: String,
    /// Such as `ConfigMap`.
    #[serde(skip_serializing_if = "is_default")]
    pub kind: String,
}

/// Selects requests.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
#[cfg_attr(test, schemars(extend("x-kubernetes-map-type" = "atomic")))]
pub struct MatchResources {
    /// Selects by the labels of the object's namespace; empty selects all.
    pub namespace_selector: LabelSelector,
    /// Selects by the labels of the old or the new object; empty selects all.
    pub object_selector: LabelSelector,
    /// One of these has to match; in a binding, none selects all.
    #[serde(skip_serializing_if = "is_default")]
    pub resource_rules: Vec<NamedRuleWithOperations>,
    /// None of these may match.
    #[serde(skip_serializing_if = "is_default")]
    pub exclude_resource_rules: Vec<NamedRuleWithOperations>,
    /// Whether rules also match other versions of a resource; Equivalent where not stated.
    pub match_policy: WebhookMatchPolicy,
}

/// Matches requests by operation, resource and name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
#[cfg_attr(test, schemars(extend("x-kubernetes-map-type" = "atomic")))]
pub struct NamedRuleWithOperations {
    /// Names of objects; all where empty.
    #[serde(skip_serializing_if = "is_default")]
    pub resource_names: Vec<String>,
    /// The operations, or `*`.
    #[serde(skip_serializing_if = "is_default")]
    pub operations: Vec<OperationType>,
    /// API groups, or `*`; the empty text is the core group.
    #[serde(skip_serializing_if = "is_default")]
    pub api_groups: Vec<String>,
    /// Versions, or `*`.
    #[serde(skip_serializing_if = "is_default")]
    pub api_versions: Vec<String>,
    /// Such as `pods`, `pods/status`, `*` (no subresources), `*/scale` or `*/*`.
    #[serde(skip_serializing_if = "is_default")]
    pub resources: Vec<String>,
    /// Restricts the rule to namespaced or cluster-scoped resources.
    pub scope: RuleScope,
}

/// An expression that has to be true.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct Validation {
    /// CEL, with `object`, `oldObject`, `request`, `params`, `namespaceObject` and `variables`.
    pub expression: String,
    /// The message if it is false.
    #[serde(skip_serializing_if = "is_default")]
    pub message: String,
    /// `Invalid`, `Forbidden`, `Unauthorized` or `RequestEntityTooLarge`; the first where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub reason: Option<String>,
    /// CEL that yields the message.
    #[serde(skip_serializing_if = "is_default")]
    pub message_expression: String,
}

/// A value for the audit log.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct AuditAnnotation {
    /// Follows the policy's name and a slash.
    pub key: String,
    /// CEL that yields a string, or null for no annotation.
    pub value_expression: String,
}

/// A named expression.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
#[cfg_attr(test, schemars(extend("x-kubernetes-map-type" = "atomic")))]
pub struct Variable {
    /// An identifier of CEL.
    pub name: String,
    /// CEL, which may use the variables before it.
    pub expression: String,
}

/// Observed state of a policy.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ValidatingAdmissionPolicyStatus {
    /// The generation that this status describes.
    #[serde(skip_serializing_if = "is_default")]
    pub observed_generation: i64,
    /// The warnings of a type checker.
    #[serde(skip_serializing_if = "is_default")]
    pub type_checking: Option<Value>,
    /// Conditions, one for each type.
    #[serde(skip_serializing_if = "is_default")]
    pub conditions: Vec<Condition>,
}

/// Puts a policy into effect, with parameters and for a part of its requests.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ValidatingAdmissionPolicyBinding {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// Desired state.
    pub spec: ValidatingAdmissionPolicyBindingSpec,
}

/// The policy, its parameters and its effect.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ValidatingAdmissionPolicyBindingSpec {
    /// The policy; the binding has no effect while it is missing.
    #[serde(skip_serializing_if = "is_default")]
    pub policy_name: String,
    /// The objects that the policy sees as `params`; it has to hold for each.
    #[serde(skip_serializing_if = "is_default")]
    pub param_ref: Option<ParamRef>,
    /// Narrows the policy's requests.
    #[serde(skip_serializing_if = "is_default")]
    pub match_resources: Option<MatchResources>,
    /// The actions for a request that violates the policy.
    #[serde(skip_serializing_if = "is_default")]
    pub validation_actions: Vec<ValidationAction>,
}

/// Selects a policy's parameters, by `name` or by `selector`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
#[cfg_attr(test, schemars(extend("x-kubernetes-map-type" = "atomic")))]
pub struct ParamRef {
    /// The object's name.
    #[serde(skip_serializing_if = "is_default")]
    pub name: String,
    /// Its namespace; that of the request where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub namespace: String,
    /// The objects' labels.
    #[serde(skip_serializing_if = "is_default")]
    pub selector: Option<LabelSelector>,
    /// Allows or denies a request whose parameter object is missing. Required.
    #[serde(skip_serializing_if = "is_default")]
    pub parameter_not_found_action: Option<ParameterNotFoundAction>,
}

/// The action if a binding finds no parameters.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum ParameterNotFoundAction {
    /// The policy's `failurePolicy` decides.
    #[default]
    Deny,
    /// The request goes on.
    Allow,
}

/// The action on a violation of a policy.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum ValidationAction {
    /// It is refused.
    #[default]
    Deny,
    /// Its author gets a warning.
    Warn,
    /// The audit log records the violation.
    Audit,
}

impl NamedRuleWithOperations {
    /// The rule without its names.
    pub fn rule(&self) -> RuleWithOperations {
        RuleWithOperations {
            operations: self.operations.clone(),
            api_groups: self.api_groups.clone(),
            api_versions: self.api_versions.clone(),
            resources: self.resources.clone(),
            scope: self.scope,
        }
    }
}
