//! Mutating admission policies: finds the bindings that a request concerns, and makes the changes of their policies.

use serde_json::Value;
use skep_api::{
    MutatingAdmissionPolicy as Policy, MutatingAdmissionPolicyBinding as Binding, Mutation, ObjectKey,
    ReinvocationPolicy, WebhookFailurePolicy,
    merge::{json_patch, managed},
};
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

/// Gives a mutated document its defaults, or says why it cannot be accepted.
pub(crate) type Complete<'a> = dyn Fn(Value) -> Result<Value, String> + Sync + 'a;

/// A binding and its policy, whose rules match a request.
pub(crate) struct Bound {
    policy: Policy,
    binding: String,
    pub(super) selection: Selection,
}

/// The request whose object is mutated.
pub(crate) struct Input<'a> {
    pub state: &'a State,
    pub request: Request<'a>,
    /// The object before the request; `null` if there is none.
    pub old: &'a Value,
    pub complete: &'a Complete<'a>,
}

/// The effect of a policy on a request.
#[derive(Default)]
pub(crate) struct Outcome {
    pub has_changed: bool,
    /// True if the policy concerned the request, and asks for a second round.
    pub is_reinvocable: bool,
    /// The failures that its `failurePolicy` has let pass.
    pub warnings: Vec<String>,
}

/// In the order of the policies' names, and then of the bindings'.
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
            binding: binding.metadata.name.clone(),
        })
    });
    let mut bound = Vec::from_iter(bound);
    bound.sort_by(|one, other| one.policy.metadata.name.cmp(&other.policy.metadata.name));
    bound
}

impl Bound {
    /// Makes all mutations, once for each object with parameters.
    pub(crate) fn mutate(&self, input: &Input<'_>, object: &mut Value) -> Result<Outcome, Failure> {
        let mut outcome = Outcome::default();
        if object.is_null()
            || !self
                .selection
                .selects(input.state, &input.request, [object, input.old])
        {
            return Ok(outcome);
        }
        let found = self.selection.params(input.state, &input.request);
        let found = found.map_err(|why| format!("failed to configure binding: {why}"));
        for params in self.or_ignored(found, &mut outcome)? {
            if !self.or_ignored(self.meets_conditions(input, &params, object), &mut outcome)? {
                continue;
            }
            outcome.is_reinvocable =
                self.policy.spec.reinvocation_policy == Some(ReinvocationPolicy::IfNeeded);
            for mutation in &self.policy.spec.mutations {
                let mutated = self.mutated(mutation, input, &params, object);
                if let Some(mutated) = self.or_ignored(mutated, &mut outcome)? {
                    *object = mutated;
                    outcome.has_changed = true;
                }
            }
        }
        Ok(outcome)
    }

    fn meets_conditions(&self, input: &Input<'_>, params: &Value, object: &Value) -> Result<bool, String> {
        let conditions = Compiled::conditions(&self.policy.spec.match_conditions);
        let subject = self.subject(input, object);
        let mut scope = subject.scope();
        scope.set("params", params);
        all_hold(&mut scope, &conditions)
    }

    /// `None` if the mutation changes nothing.
    fn mutated(
        &self,
        mutation: &Mutation,
        input: &Input<'_>,
        params: &Value,
        object: &Value,
    ) -> Result<Option<Value>, String> {
        let view = &self.selection.view;
        let shown = view.shown(&input.request, object);
        let mut mutated = shown.clone();
        if let Some(patch) = &mutation.json_patch {
            let patch = self.evaluate(&patch.expression, input, params, object)?;
            let failed_test = json_patch::apply_until_test_fails(&mut mutated, &patch);
            if failed_test.map_err(|why| format!("JSON Patch: {why}"))?.is_some() {
                return Ok(None);
            }
        } else if let Some(configuration) = &mutation.apply_configuration {
            let stated = self.evaluate(&configuration.expression, input, params, object)?;
            let kind = input.request.kind;
            let definition = input.state.catalog().definition(kind);
            let schema = definition.and_then(|definition| Some(definition.version(&view.version)?.schema()));
            mutated = managed::overlay(kind, schema, mutated, &stated)
                .map_err(|error| format!("invalid ApplyConfiguration: {error}"))?;
        }
        if mutated == shown {
            return Ok(None);
        }
        if mutated["kind"] != object["kind"] || !mutated["metadata"].is_object() {
            return Err("the result is no object of the request's kind".to_owned());
        }
        (input.complete)(view.restored(&input.request, mutated)).map(Some)
    }

    /// The policy's variables are evaluated anew, as the object may have changed.
    fn evaluate(
        &self,
        source: &str,
        input: &Input<'_>,
        params: &Value,
        object: &Value,
    ) -> Result<Value, String> {
        let expression = Compiled::new(source);
        let variables = Compiled::variables(&self.policy.spec.variables);
        let subject = self.subject(input, object);
        let mut scope = subject.scope();
        scope.set("params", params);
        define(&mut scope, &variables);
        expression.run(|program| scope.json(program))
    }

    fn subject<'a>(&self, input: &Input<'a>, object: &Value) -> Subject<'a> {
        Subject::new(
            input.state,
            &input.request,
            &self.selection.view,
            [object, input.old],
        )
    }

    /// Applies the `failurePolicy`: an ignored failure yields the empty value.
    fn or_ignored<T: Default>(&self, result: Result<T, String>, outcome: &mut Outcome) -> Result<T, Failure> {
        let why = match result {
            Ok(value) => return Ok(value),
            Err(why) => text::message(&why),
        };
        let subject = format!(
            "mutating policy '{}' with binding '{}'",
            self.policy.metadata.name, self.binding
        );
        if self.policy.spec.failure_policy == WebhookFailurePolicy::Fail {
            let message = format!("{subject} denied request: {why}");
            return Err(Failure::Webhook { code: 403, message });
        }
        outcome.warnings.push(format!(
            "{subject} has failed, which its failurePolicy ignores: {why}"
        ));
        Ok(T::default())
    }
}
