//! Validating admission policies: finds the bindings that a request concerns, and evaluates their policies.

use std::sync::Arc;

use serde_json::{Value, json};
use skep_api::{
    Kind, MatchResources, NamedRuleWithOperations, Object, ObjectKey, ParameterNotFoundAction,
    ValidatingAdmissionPolicy as Policy, ValidatingAdmissionPolicyBinding as Binding, ValidationAction,
    WebhookFailurePolicy,
};
use skep_cel::Scope;
use skep_state::State;

use super::{
    expressions::{Compiled, Subject, all_hold},
    matching,
    request::Request,
};
use crate::failure::Failure;

/// No policy reviews these, so that any policy can be removed.
const EXEMPT: [Kind; 2] = [
    Kind::ValidatingAdmissionPolicy,
    Kind::ValidatingAdmissionPolicyBinding,
];

/// Each of them has a budget of its own.
const PARAMS_MAX: usize = 64;

/// A binding and its policy, whose rules match a request.
pub(crate) struct Bound {
    policy: Policy,
    binding: Binding,
    /// The version of the resource that the policy's rule names.
    version: String,
}

struct Violation {
    message: String,
    /// The HTTP status.
    code: u16,
    /// The validation's position in the policy.
    index: usize,
}

pub(crate) fn bound(state: &State, request: &Request<'_>) -> Vec<Bound> {
    let bindings = state
        .list::<Binding>(None)
        .filter(|_| !EXEMPT.contains(&request.kind));
    let bound = bindings.filter_map(|binding| {
        let policy = state.get::<Policy>(&ObjectKey::cluster(&binding.spec.policy_name))?;
        if let Some(narrowed) = &binding.spec.match_resources {
            version(state, narrowed, request)?;
        }
        let version = version(state, policy.spec.match_constraints.as_ref()?, request)?;
        Some(Bound {
            policy: policy.clone(),
            binding: binding.clone(),
            version,
        })
    });
    bound.collect()
}

fn version(state: &State, wanted: &MatchResources, request: &Request<'_>) -> Option<String> {
    let find = |rules: &[NamedRuleWithOperations]| {
        let named = rules
            .iter()
            .filter(|rule| rule.resource_names.is_empty() || rule.resource_names.contains(&request.key.name));
        let rules: Vec<_> = named.map(NamedRuleWithOperations::rule).collect();
        matching::version(state, &rules, wanted.match_policy, request)
    };
    match find(&wanted.exclude_resource_rules) {
        Some(_) => None,
        None if wanted.resource_rules.is_empty() => Some(request.version.to_owned()),
        None => find(&wanted.resource_rules),
    }
}

impl Bound {
    /// True if the selectors of policy and binding match. `versions` are the new and the old object, or `null`.
    pub(crate) fn selects(&self, state: &State, request: &Request<'_>, versions: [&Value; 2]) -> bool {
        let mut both = self
            .policy
            .spec
            .match_constraints
            .iter()
            .chain(&self.binding.spec.match_resources);
        both.all(|wanted| {
            matching::selects(
                state,
                request,
                versions,
                &wanted.namespace_selector,
                &wanted.object_selector,
            )
        })
    }

    /// Returns the warnings for the request's author.
    pub(super) fn enforce(
        &self,
        state: &State,
        request: &Request<'_>,
        versions: [&Value; 2],
    ) -> Result<Vec<String>, Failure> {
        if !self.selects(state, request, versions) {
            return Ok(Vec::new());
        }
        let violations = match self.params(state, request) {
            Ok(params) => {
                let subject = Subject::new(state, request, &self.version, versions);
                let namespace = state.object(Kind::Namespace, &ObjectKey::cluster(&request.key.namespace));
                let namespace =
                    namespace.map_or(Value::Null, |namespace| skep_server_rest::document(namespace));
                params
                    .iter()
                    .flat_map(|params| self.evaluate(request, &subject, params, &namespace))
                    .collect()
            }
            Err(why) => Vec::from_iter(self.failed(format!("failed to configure binding: {why}"), 0)),
        };
        self.act(request, &violations)
    }

    /// The policy is evaluated once for each.
    fn params(&self, state: &State, request: &Request<'_>) -> Result<Vec<Value>, String> {
        let (Some(named), Some(wanted)) = (&self.policy.spec.param_kind, &self.binding.spec.param_ref) else {
            return Ok(vec![Value::Null]);
        };
        let kind = state
            .catalog()
            .kind_of(&json!({ "apiVersion": named.api_version, "kind": named.kind }));
        let kind =
            kind.map_err(|_| format!("paramKind: {} of {} is not served", named.kind, named.api_version))?;
        let namespace = match (wanted.namespace.as_str(), request.key.namespace.as_str()) {
            _ if !kind.namespaced() => "",
            ("", "") => return Err("paramRef needs a namespace for a cluster-scoped request".to_owned()),
            ("", namespace) | (namespace, _) => namespace,
        };
        let found: Vec<&Arc<Object>> = match &wanted.selector {
            Some(selector) => {
                let all = state.objects(kind, kind.namespaced().then_some(namespace));
                all.filter(|object| selector.matches(&object.meta().labels))
                    .collect()
            }
            None => Vec::from_iter(state.object(kind, &ObjectKey::new(namespace, &wanted.name))),
        };
        if found.is_empty() && wanted.parameter_not_found_action == Some(ParameterNotFoundAction::Deny) {
            return Err("no params found for policy binding with `Deny` parameterNotFoundAction".to_owned());
        }
        if found.len() > PARAMS_MAX {
            return Err(format!(
                "paramRef selects {} objects, {PARAMS_MAX} are allowed",
                found.len()
            ));
        }
        let version = named.api_version.rsplit('/').next().unwrap_or_default();
        Ok(found
            .into_iter()
            .map(|object| state.catalog().document(object, version))
            .collect())
    }

    fn evaluate(
        &self,
        request: &Request<'_>,
        subject: &Subject<'_>,
        params: &Value,
        namespace: &Value,
    ) -> Vec<Violation> {
        let spec = &self.policy.spec;
        let conditions = Compiled::conditions(&spec.match_conditions);
        let variables = Vec::from_iter(
            spec.variables
                .iter()
                .map(|one| (&one.name, Compiled::new(&one.expression))),
        );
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
        scope.set("namespaceObject", namespace);
        match all_hold(&mut scope, &conditions) {
            Ok(true) => {}
            Ok(false) => return Vec::new(),
            Err(why) => return Vec::from_iter(self.failed(why, 0)),
        }
        for (name, variable) in &variables {
            // One that does not compile stays undefined, and its users fail.
            let _ = variable.run(|program| {
                scope.define(name, program);
                Ok(())
            });
        }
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
        let printable = super::text::message;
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
