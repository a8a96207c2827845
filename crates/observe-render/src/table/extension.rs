//! Runtime classes, admission policies and API services as table rows.

use skep_api::{
    APIService, Condition, ConditionStatus, MutatingAdmissionPolicy, MutatingAdmissionPolicyBinding,
    ObjectMeta, ParamKind, ParamRef, RuntimeClass, Time, ValidatingAdmissionPolicy,
    ValidatingAdmissionPolicyBinding,
};

use super::{AGE, Column, NAME, shown};
use crate::age::age;

const UNSET: &str = "<unset>";

pub(super) const RUNTIME_CLASS_COLUMNS: &[Column] = &[
    NAME,
    shown("HANDLER", "string", "The runtime of the nodes' engines."),
    AGE,
];

pub(super) const POLICY_COLUMNS: &[Column] = &[
    NAME,
    shown("VALIDATIONS", "integer", "How many it has."),
    shown("PARAMKIND", "string", "The kind of its parameters."),
    AGE,
];

pub(super) const MUTATING_POLICY_COLUMNS: &[Column] = &[
    NAME,
    shown("MUTATIONS", "integer", "How many it has."),
    shown("PARAMKIND", "string", "The kind of its parameters."),
    AGE,
];

pub(super) const BINDING_COLUMNS: &[Column] = &[
    NAME,
    shown("POLICYNAME", "string", "The policy that it puts into effect."),
    shown("PARAMREF", "string", "The objects with the parameters."),
    AGE,
];

pub(super) const API_SERVICE_COLUMNS: &[Column] = &[
    NAME,
    shown(
        "SERVICE",
        "string",
        "The Service that answers; Local for skep itself.",
    ),
    shown("AVAILABLE", "string", "Whether it can be reached."),
    AGE,
];

pub(super) fn runtime_class_row(class: &RuntimeClass, now: Time) -> Vec<String> {
    let meta = &class.metadata;
    vec![
        meta.name.clone(),
        class.handler.clone(),
        age(now, meta.creation_timestamp),
    ]
}

pub(super) fn mutating_policy_row(policy: &MutatingAdmissionPolicy, now: Time) -> Vec<String> {
    let spec = &policy.spec;
    policy_row(
        &policy.metadata,
        spec.mutations.len(),
        spec.param_kind.as_ref(),
        now,
    )
}

pub(super) fn mutating_binding_row(binding: &MutatingAdmissionPolicyBinding, now: Time) -> Vec<String> {
    let spec = &binding.spec;
    binding_row(&binding.metadata, &spec.policy_name, spec.param_ref.as_ref(), now)
}

pub(super) fn validating_policy_row(policy: &ValidatingAdmissionPolicy, now: Time) -> Vec<String> {
    let spec = &policy.spec;
    policy_row(
        &policy.metadata,
        spec.validations.len(),
        spec.param_kind.as_ref(),
        now,
    )
}

pub(super) fn validating_binding_row(binding: &ValidatingAdmissionPolicyBinding, now: Time) -> Vec<String> {
    let spec = &binding.spec;
    binding_row(&binding.metadata, &spec.policy_name, spec.param_ref.as_ref(), now)
}

fn policy_row(meta: &ObjectMeta, count: usize, kind: Option<&ParamKind>, now: Time) -> Vec<String> {
    let kind = kind.map(|kind| format!("{}/{}", kind.api_version, kind.kind));
    vec![
        meta.name.clone(),
        count.to_string(),
        kind.unwrap_or_else(|| UNSET.to_owned()),
        age(now, meta.creation_timestamp),
    ]
}

fn binding_row(meta: &ObjectMeta, policy: &str, params: Option<&ParamRef>, now: Time) -> Vec<String> {
    let parameters = params.map(|named| match (&named.selector, named.namespace.as_str()) {
        (Some(selector), _) => selector.to_string(),
        (None, "") => format!("*/{}", named.name),
        (None, namespace) => format!("{namespace}/{}", named.name),
    });
    vec![
        meta.name.clone(),
        policy.to_owned(),
        parameters.unwrap_or_else(|| UNSET.to_owned()),
        age(now, meta.creation_timestamp),
    ]
}

pub(super) fn api_service_row(api: &APIService, now: Time) -> Vec<String> {
    let service = api
        .spec
        .service
        .as_ref()
        .map(|service| format!("{}/{}", service.namespace, service.name));
    let available = match Condition::find(&api.status.conditions, "Available") {
        None => "Unknown".to_owned(),
        Some(one) if one.status == ConditionStatus::True || one.reason.is_empty() => {
            format!("{:?}", one.status)
        }
        Some(one) => format!("{:?} ({})", one.status, one.reason),
    };
    vec![
        api.metadata.name.clone(),
        service.unwrap_or_else(|| "Local".to_owned()),
        available,
        age(now, api.metadata.creation_timestamp),
    ]
}
