//! Admission of CEL: the expressions of definitions, policies and webhooks have to compile, and custom objects have to satisfy
//! the rules of their definitions.

use skep_api::{
    CustomResourceDefinition, FieldError, MatchCondition, Object, Reason, ValidatingAdmissionPolicySpec,
    Webhook,
};
use skep_cel::{CompileError, Program, rules};

use super::{admission, view::View};
use crate::{
    dynamic_admission::expressions::{OF_POLICIES, OF_WEBHOOKS},
    failure::Failure,
};

/// An expression that does not compile, by its path.
type Fault = (String, CompileError);

/// Returns warnings about rules that skep cannot evaluate.
pub(super) fn admit(view: &View<'_>, new: &Object) -> Result<Vec<String>, Failure> {
    let mut errors = match view.schema() {
        Some(schema) => rules::violations(schema, &view.document(new), view.before.as_ref()),
        None => Vec::new(),
    };
    let mut found = faults(new);
    let mut warnings = Vec::new();
    if let Some(live) = view.live.filter(|_| !found.is_empty()) {
        // Servers before format 8 stored definitions without reading their rules.
        let known = faults(live);
        found.retain(|fault| matches!(fault.1, CompileError::Unsupported(_)) || !known.contains(fault));
    }
    for (path, fault) in found {
        match (&fault, new) {
            (CompileError::Unsupported(name), Object::CustomResourceDefinition(_)) => {
                warnings.push(format!(
                    "{path}: skep has no function `{name}`, and accepts objects that break this rule"
                ));
            }
            _ => errors.push(FieldError::new(path, Reason::Invalid, fault.to_string())),
        }
    }
    if errors.is_empty() {
        Ok(warnings)
    } else {
        Err(admission::invalid(Some(new.kind()), new.key(), errors))
    }
}

fn faults(object: &Object) -> Vec<Fault> {
    match object {
        Object::CustomResourceDefinition(definition) => of_definition(definition),
        Object::MutatingWebhookConfiguration(configuration) => of_webhooks(&configuration.webhooks),
        Object::ValidatingWebhookConfiguration(configuration) => of_webhooks(&configuration.webhooks),
        Object::ValidatingAdmissionPolicy(policy) => of_policy(&policy.spec),
        _ => Vec::new(),
    }
}

fn of_definition(definition: &CustomResourceDefinition) -> Vec<Fault> {
    let versions = definition.spec.versions.iter().enumerate();
    let faults = versions.flat_map(|(index, version)| {
        let faults = rules::faults(version.schema()).into_iter();
        faults.map(move |(path, fault)| {
            (
                format!("spec.versions[{index}].schema.openAPIV3Schema{path}"),
                fault,
            )
        })
    });
    faults.collect()
}

fn of_webhooks(webhooks: &[Webhook]) -> Vec<Fault> {
    let webhooks = webhooks.iter().enumerate();
    webhooks
        .flat_map(|(index, webhook)| {
            of_conditions(
                &format!("webhooks[{index}]"),
                &webhook.match_conditions,
                OF_WEBHOOKS,
            )
        })
        .collect()
}

fn of_conditions(path: &str, conditions: &[MatchCondition], variables: &[&str]) -> Vec<Fault> {
    of_list(
        &format!("{path}.matchConditions"),
        "expression",
        conditions.iter().map(|one| &one.expression),
        variables,
    )
}

fn of_policy(spec: &ValidatingAdmissionPolicySpec) -> Vec<Fault> {
    let validations = spec.validations.iter();
    [
        of_conditions("spec", &spec.match_conditions, OF_POLICIES),
        of_list(
            "spec.variables",
            "expression",
            spec.variables.iter().map(|one| &one.expression),
            OF_POLICIES,
        ),
        of_list(
            "spec.validations",
            "expression",
            validations.clone().map(|one| &one.expression),
            OF_POLICIES,
        ),
        of_list(
            "spec.validations",
            "messageExpression",
            validations.map(|one| &one.message_expression),
            OF_POLICIES,
        ),
        of_list(
            "spec.auditAnnotations",
            "valueExpression",
            spec.audit_annotations.iter().map(|one| &one.value_expression),
            OF_POLICIES,
        ),
    ]
    .into_iter()
    .flatten()
    .collect()
}

fn of_list<'a>(
    list: &str,
    field: &str,
    sources: impl Iterator<Item = &'a String>,
    variables: &[&str],
) -> Vec<Fault> {
    let stated = sources.enumerate().filter(|(_, source)| !source.is_empty());
    stated
        .filter_map(|(index, source)| {
            Some((
                format!("{list}[{index}].{field}"),
                Program::compile(source, variables).err()?,
            ))
        })
        .collect()
}
