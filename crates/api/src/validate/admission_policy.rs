//! Validates admission policies and their bindings. The server compiles their expressions.

use super::{
    meta, selector,
    webhook::{self, conditions},
};
use crate::{
    MatchResources, MutatingAdmissionPolicyBindingSpec, MutatingAdmissionPolicySpec, Mutation,
    MutationPatchType, OperationType, ParamKind, ParamRef, Reason, ValidatingAdmissionPolicyBindingSpec,
    ValidatingAdmissionPolicySpec, ValidationAction, Variable, errors::Errors, names, path::Path,
};

const REASONS: [&str; 4] = ["Forbidden", "Invalid", "RequestEntityTooLarge", "Unauthorized"];

pub(crate) fn policy(spec: &ValidatingAdmissionPolicySpec, path: &Path<'_>, errors: &mut Errors) {
    param_kind(spec.param_kind.as_ref(), path, errors);
    constraints(spec.match_constraints.as_ref(), path, errors);
    variables(&spec.variables, path, errors);
    conditions(&spec.match_conditions, &path.field("matchConditions"), errors);
    let list = path.field("validations");
    if spec.validations.is_empty() && spec.audit_annotations.is_empty() {
        errors.required(
            &list,
            "is missing; a policy needs validations or auditAnnotations",
        );
    }
    for (index, validation) in spec.validations.iter().enumerate() {
        let path = list.index(index);
        meta::required(validation.expression.trim(), &path.field("expression"), errors);
        if validation.message.trim().contains(['\n', '\r']) {
            errors.invalid(&path.field("message"), "must be one line");
        }
        if let Some(reason) = validation
            .reason
            .as_ref()
            .filter(|reason| !REASONS.contains(&reason.as_str()))
        {
            let message = format!("`{reason}` is not supported: write one of {}", REASONS.join(", "));
            errors.push(&path.field("reason"), Reason::NotSupported, message);
        }
    }
    let list = path.field("auditAnnotations");
    meta::distinct(&spec.audit_annotations, |one| one.key.clone(), &list, errors);
    for (index, annotation) in spec.audit_annotations.iter().enumerate() {
        let path = list.index(index);
        errors.about(
            &path.field("key"),
            &annotation.key,
            names::qualified_name(&format!("policy/{}", annotation.key)),
        );
        meta::required(
            annotation.value_expression.trim(),
            &path.field("valueExpression"),
            errors,
        );
    }
}

pub(crate) fn binding(spec: &ValidatingAdmissionPolicyBindingSpec, path: &Path<'_>, errors: &mut Errors) {
    meta::reference(&spec.policy_name, &path.field("policyName"), errors);
    param_ref(spec.param_ref.as_ref(), path, errors);
    if let Some(wanted) = &spec.match_resources {
        resources(wanted, &path.field("matchResources"), errors);
    }
    let actions = &spec.validation_actions;
    let path = path.field("validationActions");
    meta::distinct(actions, |action| format!("{action:?}"), &path, errors);
    if actions.is_empty() {
        errors.required(&path, "is missing; write for example [Deny]");
    } else if actions.contains(&ValidationAction::Deny) && actions.contains(&ValidationAction::Warn) {
        errors.invalid(&path, "Deny and Warn exclude each other: write one of them");
    }
}

pub(crate) fn mutating_policy(spec: &MutatingAdmissionPolicySpec, path: &Path<'_>, errors: &mut Errors) {
    param_kind(spec.param_kind.as_ref(), path, errors);
    constraints(spec.match_constraints.as_ref(), path, errors);
    if let Some(wanted) = &spec.match_constraints {
        no_deletions(wanted, &path.field("matchConstraints"), errors);
    }
    variables(&spec.variables, path, errors);
    conditions(&spec.match_conditions, &path.field("matchConditions"), errors);
    let list = path.field("mutations");
    if spec.mutations.is_empty() {
        errors.required(&list, "is missing; a policy needs at least one");
    }
    for (index, one) in spec.mutations.iter().enumerate() {
        mutation(one, &list.index(index), errors);
    }
    if spec.reinvocation_policy.is_none() {
        errors.required(
            &path.field("reinvocationPolicy"),
            "is missing; write Never or IfNeeded",
        );
    }
}

pub(crate) fn mutating_binding(
    spec: &MutatingAdmissionPolicyBindingSpec,
    path: &Path<'_>,
    errors: &mut Errors,
) {
    meta::reference(&spec.policy_name, &path.field("policyName"), errors);
    param_ref(spec.param_ref.as_ref(), path, errors);
    if let Some(wanted) = &spec.match_resources {
        resources(wanted, &path.field("matchResources"), errors);
        no_deletions(wanted, &path.field("matchResources"), errors);
    }
}

fn mutation(mutation: &Mutation, path: &Path<'_>, errors: &mut Errors) {
    let Some(patch_type) = mutation.patch_type else {
        return errors.required(
            &path.field("patchType"),
            "is missing; write ApplyConfiguration or JSONPatch",
        );
    };
    let configuration = mutation.apply_configuration.as_ref().map(|one| &one.expression);
    let patch = mutation.json_patch.as_ref().map(|one| &one.expression);
    for (field, own_type, expression) in [
        (
            "applyConfiguration",
            MutationPatchType::ApplyConfiguration,
            configuration,
        ),
        ("jsonPatch", MutationPatchType::JsonPatch, patch),
    ] {
        let path = path.field(field);
        match (expression, own_type == patch_type) {
            (Some(source), true) => meta::required(source.trim(), &path.field("expression"), errors),
            (None, true) => errors.required(&path, "is missing; this patchType needs it"),
            (Some(_), false) => errors.invalid(&path, "belongs to the other patchType: remove it"),
            (None, false) => {}
        }
    }
}

fn no_deletions(wanted: &MatchResources, path: &Path<'_>, errors: &mut Errors) {
    let mut rules = wanted.resource_rules.iter();
    if rules.any(|rule| rule.operations.contains(&OperationType::Delete)) {
        let message = "`DELETE` is not supported, as a deletion has no object to change: remove it";
        errors.push(
            &path.field("resourceRules.operations"),
            Reason::NotSupported,
            message.to_owned(),
        );
    }
}

fn param_kind(kind: Option<&ParamKind>, path: &Path<'_>, errors: &mut Errors) {
    if let Some(kind) = kind {
        let version = kind.api_version.rsplit('/').next().unwrap_or_default();
        errors.about(
            &path.field("paramKind.apiVersion"),
            version,
            names::dns_1035_label(version),
        );
        errors.about(
            &path.field("paramKind.kind"),
            &kind.kind,
            names::dns_1035_label(&kind.kind.to_ascii_lowercase()),
        );
    }
}

fn constraints(wanted: Option<&MatchResources>, path: &Path<'_>, errors: &mut Errors) {
    let field_path = path.field("matchConstraints");
    match wanted.filter(|wanted| !wanted.resource_rules.is_empty()) {
        Some(wanted) => resources(wanted, &field_path, errors),
        None => errors.required(
            &field_path.field("resourceRules"),
            "is missing; name the resources that the policy concerns",
        ),
    }
}

fn variables(variables: &[Variable], path: &Path<'_>, errors: &mut Errors) {
    let list = path.field("variables");
    for (index, variable) in variables.iter().enumerate() {
        let path = list.index(index);
        let name = &variable.name;
        let is_identifier = name.starts_with(|c: char| !c.is_ascii_digit())
            && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
        if !is_identifier {
            errors.invalid(
                &path.field("name"),
                format!("`{name}` must consist of letters, digits and `_`, and not start with a digit"),
            );
        }
        meta::required(variable.expression.trim(), &path.field("expression"), errors);
    }
}

fn param_ref(params: Option<&ParamRef>, path: &Path<'_>, errors: &mut Errors) {
    if let Some(params) = params {
        let path = path.field("paramRef");
        meta::exactly_one(
            &[
                ("name", !params.name.is_empty()),
                ("selector", params.selector.is_some()),
            ],
            &path,
            errors,
        );
        params
            .selector
            .iter()
            .for_each(|wanted| selector::check(wanted, &path.field("selector"), errors));
        if params.parameter_not_found_action.is_none() {
            errors.required(
                &path.field("parameterNotFoundAction"),
                "is missing; write Allow or Deny",
            );
        }
    }
}

fn resources(wanted: &MatchResources, path: &Path<'_>, errors: &mut Errors) {
    selector::check(
        &wanted.namespace_selector,
        &path.field("namespaceSelector"),
        errors,
    );
    selector::check(&wanted.object_selector, &path.field("objectSelector"), errors);
    for (field, rules) in [
        ("resourceRules", &wanted.resource_rules),
        ("excludeResourceRules", &wanted.exclude_resource_rules),
    ] {
        let list = path.field(field);
        for (index, rule) in rules.iter().enumerate() {
            webhook::rule(&rule.rule(), &list.index(index), errors);
            meta::distinct(
                &rule.resource_names,
                String::clone,
                &list.index(index).field("resourceNames"),
                errors,
            );
        }
    }
}
