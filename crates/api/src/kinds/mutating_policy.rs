//! Mutating admission policies: changes in CEL that the server makes to each write.

use serde::{Deserialize, Serialize};

use crate::{
    MatchCondition, MatchResources, ObjectMeta, ParamKind, ParamRef, ReinvocationPolicy, Variable,
    WebhookFailurePolicy, is_default,
};

/// Expressions that change objects before they are stored. It has no effect without a binding.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct MutatingAdmissionPolicy {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// Desired state.
    pub spec: MutatingAdmissionPolicySpec,
}

/// The requests that a policy concerns, and its changes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct MutatingAdmissionPolicySpec {
    /// The kind of the objects that bindings supply as `params`.
    #[serde(skip_serializing_if = "is_default")]
    pub param_kind: Option<ParamKind>,
    /// The requests that the policy concerns, other than deletions; required.
    #[serde(skip_serializing_if = "is_default")]
    pub match_constraints: Option<MatchResources>,
    /// Expressions that others can use as `variables.NAME`.
    #[serde(skip_serializing_if = "is_default")]
    pub variables: Vec<Variable>,
    /// The changes; each sees the result of those before it.
    #[serde(skip_serializing_if = "is_default")]
    pub mutations: Vec<Mutation>,
    /// The handling of a change that cannot be made; Fail where not stated.
    pub failure_policy: WebhookFailurePolicy,
    /// The policy concerns a request only if all of these hold; at most 64.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-merge-key" = "name")))]
    pub match_conditions: Vec<MatchCondition>,
    /// Whether the policy runs again after a later policy or webhook has changed the object; required.
    #[serde(skip_serializing_if = "is_default")]
    pub reinvocation_policy: Option<ReinvocationPolicy>,
}

/// A CEL expression that changes an object during admission, as an apply configuration or a JSON patch.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct Mutation {
    /// Which of the other two fields is set; required.
    #[serde(skip_serializing_if = "is_default")]
    pub patch_type: Option<MutationPatchType>,
    /// Fields to merge into the object.
    #[serde(skip_serializing_if = "is_default")]
    pub apply_configuration: Option<ApplyConfiguration>,
    /// Operations of RFC 6902.
    #[serde(skip_serializing_if = "is_default")]
    pub json_patch: Option<JSONPatch>,
}

/// The form of a mutation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum MutationPatchType {
    /// A part of an object, merged as by server-side apply.
    ApplyConfiguration,
    /// A JSON patch.
    #[serde(rename = "JSONPatch")]
    JsonPatch,
}

/// A mutation that is merged as by server-side apply.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ApplyConfiguration {
    /// CEL such as `Object{spec: Object.spec{replicas: 2}}`. It may not set atomic lists or mappings.
    #[serde(skip_serializing_if = "is_default")]
    pub expression: String,
}

/// A mutation in the form of a JSON patch.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct JSONPatch {
    /// CEL such as `[JSONPatch{op: "add", path: "/spec/replicas", value: 2}]`.
    #[serde(skip_serializing_if = "is_default")]
    pub expression: String,
}

/// Puts a mutating policy into effect, with parameters and for a part of its requests.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct MutatingAdmissionPolicyBinding {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// Desired state.
    pub spec: MutatingAdmissionPolicyBindingSpec,
}

/// The policy and its parameters.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct MutatingAdmissionPolicyBindingSpec {
    /// The policy; the binding has no effect while it is missing.
    #[serde(skip_serializing_if = "is_default")]
    pub policy_name: String,
    /// The objects that the policy sees as `params`; it runs once for each.
    #[serde(skip_serializing_if = "is_default")]
    pub param_ref: Option<ParamRef>,
    /// Narrows the policy's requests.
    #[serde(skip_serializing_if = "is_default")]
    pub match_resources: Option<MatchResources>,
}
