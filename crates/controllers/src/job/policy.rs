//! Matches failed pods with a job's failure policy.

use skep_api::{
    Condition, ConditionStatus, ContainerStatus, JobSpec, Pod, PodFailurePolicyAction,
    PodFailurePolicyOnExitCodesOperator as Operator, PodFailurePolicyOnExitCodesRequirement as ExitCodes,
    PodFailurePolicyRule,
};

/// The rule of the pod failure policy that matches a failure.
pub(super) struct PolicyMatch {
    pub(super) action: PodFailurePolicyAction,
    /// A human-readable description of the match.
    pub(super) message: String,
}

/// The verdict of the first rule that matches.
pub(super) fn policy_match(spec: &JobSpec, pod: &Pod) -> Option<PolicyMatch> {
    let rules = &spec.pod_failure_policy.as_ref()?.rules;
    rules.iter().enumerate().find_map(|(number, rule)| {
        let found = matched(rule, pod)?;
        let action = rule.action?;
        let message = format!(
            "Pod {} {found}, matching rule {number} ({action:?})",
            pod.metadata.key()
        );
        Some(PolicyMatch { action, message })
    })
}

/// Describes how the rule matches the pod, as the second half of a sentence.
fn matched(rule: &PodFailurePolicyRule, pod: &Pod) -> Option<String> {
    if let Some(codes) = &rule.on_exit_codes {
        let status = &pod.status;
        let mut containers = status
            .container_statuses
            .iter()
            .chain(&status.init_container_statuses);
        return containers.find_map(|container| exit_code(codes, container));
    }
    let mut patterns = rule.on_pod_conditions.iter();
    patterns.find_map(|pattern| {
        let known =
            Condition::find(&pod.status.conditions, &pattern.r#type).map(|condition| condition.status);
        // A pod that has not ended by itself was removed with its node, or by force.
        let removed = pattern.r#type == "DisruptionTarget" && !pod.is_terminal();
        let status = known.or_else(|| removed.then_some(ConditionStatus::True))?;
        let wanted = pattern.status;
        (status == wanted).then(|| format!("has the condition {}={wanted:?}", pattern.r#type))
    })
}

fn exit_code(codes: &ExitCodes, container: &ContainerStatus) -> Option<String> {
    if !codes.container_name.is_empty() && codes.container_name != container.name {
        return None;
    }
    let code = container.state.terminated.as_ref()?.exit_code;
    let is_listed = codes.values.contains(&code);
    let matches = match codes.operator? {
        Operator::In => is_listed,
        Operator::NotIn => !is_listed,
    };
    (code != 0 && matches).then(|| format!("failed: container {} exited with {code}", container.name))
}
