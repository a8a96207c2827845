//! Validating admission policies: finds the bindings that a request concerns, and evaluates their policies.

use serde_json::{Value, json};
use skep_api::{
    ObjectKey, ValidatingAdmissionPolicy as Policy, ValidatingAdmissionPolicyBinding as Binding,
    ValidationAction, WebhookFailurePolicy,
};
use skep_cel::Scope;
use skep_state::State;

use super::selection::Selection;
use crate::{
    dynamic_admission::{
        expressions::{Compiled, Subject, all_hold, define},
        request::Request,
        text,
    },
    failure::Failure,
};

/// A binding and its policy, whose rules match a request.
pub(crate) struct Bound {
    policy: Policy,
    binding: Binding,
    pub(super) selection: Selection,
}

struct Violation {
    message: String,
    /// The HTTP status.
    code: u16,
    /// The validation's position in the policy.
    index: usize,
}

pub(crate) fn bound(state: &State, request: &Request<'_>) -> Vec<Bound> {
    let bound = state.list::<Binding>(None).filter_map(|binding| {
        let policy = state.get::<Policy>(&ObjectKey::cluster(&binding.spec.policy_name))?;
        let constraints = policy.spec.match_constraints.as_ref()?;
        let narrowed = binding.spec.match_resources.as_ref();
        let params = policy
            .spec
            .param_kind
            .as_ref()
            .zip(binding.spec.param_ref.as_ref());
        Some(Bound {
            selection: Selection::of(state, request, constraints, narrowed, params)?,
            policy: policy.clone(),
            binding: binding.clone(),
        })
    });
    bound.collect()
}

impl Bound {
    /// Returns the warnings for the request's author.
    pub(crate) fn enforce(
        &self,
        state: &State,
        request: &Request<'_>,
        versions: [&Value; 2],
    ) -> Result<Vec<String>, Failure> {
        if !self.selection.selects(state, request, versions) {
            return Ok(Vec::new());
        }
        let violations = match self.selection.params(state, request) {
            Ok(params) => {
                let subject = Subject::new(state, request, &self.selection.view, versions);
                params
                    .iter()
                    .flat_map(|params| self.evaluate(request, &subject, params))
                    .collect()
            }
            Err(why) => Vec::from_iter(self.failed(format!("failed to configure binding: {why}"), 0)),
        };
        self.act(request, &violations)
    }

    fn evaluate(&self, request: &Request<'_>, subject: &Subject<'_>, params: &Value) -> Vec<Violation> {
        let spec = &self.policy.spec;
        let conditions = Compiled::conditions(&spec.match_conditions);
        let variables = Compiled::variables(&spec.variables);
        let validations = spec.validations.iter().map(|one| {
            (
                one,
                Compiled::new(&one.expression),
                Compiled::new(&one.message_expression),
            )
        });
        let validations = Vec::from_iter(validations);
        let annotations = Vec::from_iter(
            spec.audit_annotations
                .iter()
                .map(|one| (&one.key, Compiled::new(&one.value_expression))),
        );

        let mut scope: Scope<'_> = subject.scope();
        scope.set("params", params);
        match all_hold(&mut scope, &conditions) {
            Ok(true) => {}
            Ok(false) => return Vec::new(),
            Err(why) => return Vec::from_iter(self.failed(why, 0)),
        }
        define(&mut scope, &variables);
        let mut violations = Vec::new();
        for (index, (validation, condition, message)) in validations.iter().enumerate() {
            match condition.run(|program| scope.holds(program)) {
                Ok(true) => {}
                Ok(false) => {
                    let texts = [
                        message.run(|program| scope.text(program)).ok().flatten(),
                        Some(validation.message.trim().to_owned()),
                    ];
                    let text = texts
                        .into_iter()
                        .flatten()
                        .find(|text| !text.trim().is_empty() && !text.contains('\n'));
                    violations.push(Violation {
                        message: text.unwrap_or_else(|| format!("failed expression: {}", condition.source)),
                        code: code_of(validation.reason.as_deref()),
                        index,
                    });
                }
                Err(why) => violations.extend(self.failed(why, index)),
            }
        }
        for (key, value) in &annotations {
            match (value.run(|program| scope.text(program)), request.trail) {
                (Ok(Some(text)), Some(trail)) if !text.is_empty() => {
                    trail.annotate(&format!("{}/{key}", self.policy.metadata.name), &text);
                }
                (Ok(_), _) => {}
                (Err(why), _) => violations.extend(self.failed(why, 0)),
            }
        }
        violations
    }

    fn failed(&self, message: String, index: usize) -> Option<Violation> {
        (self.policy.spec.failure_policy == WebhookFailurePolicy::Fail).then(|| Violation {
            message,
            code: code_of(None),
            index,
        })
    }

    fn act(&self, request: &Request<'_>, violations: &[Violation]) -> Result<Vec<String>, Failure> {
        let policy = &self.policy.metadata.name;
        let binding = &self.binding.metadata.name;
        let actions = &self.binding.spec.validation_actions;
        let Some(first) = violations.first() else {
            return Ok(Vec::new());
        };
        if let Some(trail) = request
            .trail
            .filter(|_| actions.contains(&ValidationAction::Audit))
        {
            let entries = violations.iter().map(|one| {
                json!({ "message": one.message, "policy": policy, "binding": binding, "expressionIndex": one.index, "validationActions": actions })
            });
            trail.annotate(
                "validation.policy.admission.k8s.io/validation_failure",
                &entries.collect::<Value>().to_string(),
            );
        }
        let subject = format!("ValidatingAdmissionPolicy '{policy}' with binding '{binding}'");
        let printable = text::message;
        if actions.contains(&ValidationAction::Deny) {
            let resource = request.kind.qualified();
            let name = &request.key.name;
            let message = format!(
                "{resource} \"{name}\" is forbidden: {subject} denied request: {}",
                printable(&first.message)
            );
            return Err(Failure::Webhook {
                code: first.code,
                message,
            });
        }
        let warned = violations
            .iter()
            .filter(|_| actions.contains(&ValidationAction::Warn));
        Ok(warned
            .map(|one| format!("Validation failed for {subject}: {}", printable(&one.message)))
            .collect())
    }
}

fn code_of(reason: Option<&str>) -> u16 {
    match reason {
        Some("Unauthorized") => 401,
        Some("Forbidden") => 403,
        Some("RequestEntityTooLarge") => 413,
        _ => 422,
    }
}
