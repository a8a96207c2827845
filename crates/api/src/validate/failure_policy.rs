//! Validates what a job makes of the failures of its pods.

use std::collections::BTreeSet;

use super::meta;
use crate::{
    JobSpec, PodFailurePolicy, PodFailurePolicyAction, PodFailurePolicyOnExitCodesOperator,
    PodFailurePolicyOnExitCodesRequirement, PodFailurePolicyRule, PodReplacementPolicy, RestartPolicy,
    errors::Errors, names, path::Path,
};

/// The most rules of a policy.
pub(super) const RULES_MAX: usize = 20;

/// The most exit codes or conditions of a rule.
const EXIT_CODES_MAX: usize = 255;
const CONDITIONS_MAX: usize = 20;

/// Checks the policy of a job whose spec is found at `path`.
pub(super) fn check(policy: &PodFailurePolicy, spec: &JobSpec, path: &Path<'_>, errors: &mut Errors) {
    if spec.template.spec.restart_policy != RestartPolicy::Never {
        let field_path = path.field("template");
        let field_path = field_path.field("spec");
        errors.invalid(
            &field_path.field("restartPolicy"),
            "must be Never where podFailurePolicy is set",
        );
    }
    if replaces_early(spec) {
        let message = "must be Failed where podFailurePolicy is set: a rule looks at how a pod has ended";
        errors.invalid(&path.field("podReplacementPolicy"), message);
    }
    let field_path = path.field("podFailurePolicy");
    let list = field_path.field("rules");
    meta::at_most(policy.rules.len(), RULES_MAX, &list, errors);
    for (index, one) in policy.rules.iter().enumerate() {
        rule(one, spec, &list.index(index), errors);
    }
}

fn rule(rule: &PodFailurePolicyRule, spec: &JobSpec, path: &Path<'_>, errors: &mut Errors) {
    match rule.action {
        None => errors.required(
            &path.field("action"),
            "is missing; write FailJob, FailIndex, Ignore or Count",
        ),
        Some(PodFailurePolicyAction::FailIndex) if spec.backoff_limit_per_index.is_none() => {
            errors.invalid(
                &path.field("action"),
                "may be FailIndex only where backoffLimitPerIndex is set",
            );
        }
        Some(_) => {}
    }
    match (&rule.on_exit_codes, rule.on_pod_conditions.as_slice()) {
        (None, []) => errors.required(path, "needs onExitCodes or onPodConditions"),
        (Some(_), [_, ..]) => errors.invalid(path, "may have onExitCodes or onPodConditions, not both"),
        (Some(codes), []) => exit_codes(codes, spec, &path.field("onExitCodes"), errors),
        (None, conditions) => {
            let list = path.field("onPodConditions");
            meta::at_most(conditions.len(), CONDITIONS_MAX, &list, errors);
            for (index, condition) in conditions.iter().enumerate() {
                let path = list.index(index);
                let field_path = path.field("type");
                meta::required(&condition.r#type, &field_path, errors);
                if !condition.r#type.is_empty() {
                    errors.about(
                        &field_path,
                        &condition.r#type,
                        names::qualified_name(&condition.r#type),
                    );
                }
            }
        }
    }
}

fn exit_codes(
    codes: &PodFailurePolicyOnExitCodesRequirement,
    spec: &JobSpec,
    path: &Path<'_>,
    errors: &mut Errors,
) {
    let name = &codes.container_name;
    let pod = &spec.template.spec;
    let mut containers = pod.containers.iter().chain(&pod.init_containers);
    if !name.is_empty() && !containers.any(|container| container.name == *name) {
        errors.invalid(
            &path.field("containerName"),
            format!("the template has no container `{name}`"),
        );
    }
    if codes.operator.is_none() {
        errors.required(&path.field("operator"), "is missing; write In or NotIn");
    }
    let list = path.field("values");
    if codes.values.is_empty() {
        errors.required(&list, "is missing; write at least one exit code");
    }
    meta::at_most(codes.values.len(), EXIT_CODES_MAX, &list, errors);
    let mut seen = BTreeSet::new();
    for (index, code) in codes.values.iter().enumerate() {
        if !seen.insert(code) {
            errors.duplicate(&list.index(index), &code.to_string());
        }
        if *code == 0 && codes.operator == Some(PodFailurePolicyOnExitCodesOperator::In) {
            errors.invalid(&list.index(index), "0 means success and never matches");
        }
    }
}

/// True if pods that are being deleted are replaced at once.
fn replaces_early(spec: &JobSpec) -> bool {
    spec.pod_replacement_policy == Some(PodReplacementPolicy::TerminatingOrFailed)
}
