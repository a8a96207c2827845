//! Admission webhooks and policies: finds those that a request concerns, asks them, and applies their verdicts.

use std::sync::Arc;

use futures::future::join_all;
use serde_json::Value;
use skep_admission::{STEPS, ServerStep, Step};
use skep_api::{ReinvocationPolicy, WebhookFailurePolicy};
use skep_state::State;

use super::{
    expressions::{self, Compiled, Subject},
    policies::{
        mutating::{self, Complete, Input},
        validating,
    },
    request::Request,
    webhooks::{self, Hook, WebhookResponse},
};
use crate::{failure::Failure, streams::Streams};

/// The webhooks and policies whose rules match a request.
pub(crate) struct Chain<'a> {
    streams: &'a Arc<Streams>,
    state: &'a State,
    request: Request<'a>,
    mutations: Vec<mutating::Bound>,
    mutating: Vec<Hook>,
    policies: Vec<validating::Bound>,
    validating: Vec<Hook>,
    /// The object before the request; `null` if there is none.
    old: Value,
    /// For the request's author.
    warnings: Vec<String>,
}

impl<'a> Chain<'a> {
    /// `None` if no rule matches. `state` may be a plan's trial state: webhooks are only taken from the committed one.
    pub(crate) fn of(
        streams: &'a Arc<Streams>,
        state: &'a State,
        request: Request<'a>,
        old: impl FnOnce() -> Value,
    ) -> Option<Self> {
        let committed = streams.replica.view();
        let [mutating, validating] = webhooks::hooks(&committed, &request);
        let mutations = mutating::bound(&committed, &request);
        let policies = validating::bound(&committed, &request);
        (mutations.len() + mutating.len() + policies.len() + validating.len() > 0).then(|| Self {
            streams,
            state,
            request,
            mutations,
            mutating,
            policies,
            validating,
            old: old(),
            warnings: Vec::new(),
        })
    }

    /// Runs the mutating policies and then the webhooks, and a second round for those that ask for it. True if they have changed
    /// the object.
    pub(crate) async fn mutate(
        &mut self,
        object: &mut Value,
        complete: &Complete<'_>,
    ) -> Result<bool, Failure> {
        let mut changes = self.mutate_by_policies(object, complete)?;
        let mut again = Vec::new();
        for hook in std::mem::take(&mut self.mutating) {
            changes += u32::from(self.mutate_by(&hook, object).await?);
            if hook.webhook.reinvocation_policy == Some(ReinvocationPolicy::IfNeeded) {
                again.push((hook, changes));
            }
        }
        if changes > 0 {
            changes += self.mutate_by_policies(object, complete)?;
        }
        self.mutations.clear();
        for (hook, seen) in again {
            if seen < changes {
                changes += u32::from(self.mutate_by(&hook, object).await?);
            }
        }
        Ok(changes > 0)
    }

    /// Evaluates the validating admission policies.
    pub(crate) fn enforce_policies(&mut self, object: &Value) -> Result<(), Failure> {
        for policy in &self.policies {
            self.warnings
                .extend(policy.enforce(self.state, &self.request, [object, &self.old])?);
        }
        Ok(())
    }

    /// Calls the validating webhooks side by side.
    pub(crate) async fn validate(&mut self, object: &Value) -> Result<(), Failure> {
        let hooks = std::mem::take(&mut self.validating);
        let calls: Vec<_> = hooks.iter().map(|hook| self.invoke(hook, object)).collect();
        for response in join_all(calls).await {
            let response = response.map_err(|failure| self.with_warnings(failure))?;
            self.warnings.extend(response.warnings);
        }
        Ok(())
    }

    /// All of dynamic admission, in the order of [`STEPS`]. Returns the object if it has been changed.
    pub(crate) async fn run(
        &mut self,
        mut object: Value,
        complete: &Complete<'_>,
    ) -> Result<Option<Value>, Failure> {
        let mut is_changed = false;
        for step in STEPS {
            match step {
                Step::Server(ServerStep::MutatingAdmissionWebhook) => {
                    is_changed = self.mutate(&mut object, complete).await?;
                }
                Step::Server(ServerStep::ValidatingAdmissionPolicy) => self.enforce_policies(&object)?,
                Step::Server(ServerStep::ValidatingAdmissionWebhook) => self.validate(&object).await?,
                _ => {}
            }
        }
        Ok(is_changed.then_some(object))
    }

    /// The warnings of all webhooks and policies.
    pub(crate) fn into_warnings(self) -> Vec<String> {
        self.warnings
    }

    /// A client gets the warnings of a request that is denied, too.
    fn with_warnings(&self, mut failure: Failure) -> Failure {
        if let Failure::Denial(denial) = &mut failure {
            denial.warnings.splice(0..0, self.warnings.iter().cloned());
        }
        failure
    }

    /// Returns how many have changed the object, and keeps those that ask for a second round.
    fn mutate_by_policies(&mut self, object: &mut Value, complete: &Complete<'_>) -> Result<u32, Failure> {
        let input = Input {
            state: self.state,
            request: self.request,
            old: &self.old,
            complete,
        };
        let mut changes = 0;
        for policy in std::mem::take(&mut self.mutations) {
            let outcome = policy.mutate(&input, object)?;
            changes += u32::from(outcome.has_changed);
            self.mutations.extend(outcome.is_reinvocable.then_some(policy));
            self.warnings.extend(outcome.warnings);
        }
        Ok(changes)
    }

    async fn mutate_by(&mut self, hook: &Hook, object: &mut Value) -> Result<bool, Failure> {
        let response = self.invoke(hook, object).await;
        let response = response.map_err(|failure| self.with_warnings(failure))?;
        let patched = response.patched(object).map_err(|why| Failure::Webhook {
            code: 500,
            message: format!(
                "admission webhook {:?} sent a patch that does not apply: {why}",
                hook.webhook.name
            ),
        })?;
        self.warnings.extend(response.warnings);
        Ok(patched.map(|patched| *object = patched).is_some())
    }

    fn meets_conditions(&self, hook: &Hook, object: &Value) -> Result<bool, String> {
        if hook.webhook.match_conditions.is_empty() {
            return Ok(true);
        }
        let subject = Subject::new(self.state, &self.request, &hook.view, [object, &self.old]);
        let conditions = Compiled::conditions(&hook.webhook.match_conditions);
        expressions::all_hold(&mut subject.scope(), &conditions)
    }

    /// The response of a webhook that allows the request, or that is passed over.
    async fn invoke(&self, hook: &Hook, object: &Value) -> Result<WebhookResponse, Failure> {
        if !hook.selects(self.state, &self.request, [object, &self.old]) {
            return Ok(WebhookResponse::default());
        }
        let name = &hook.webhook.name;
        let response = match self.meets_conditions(hook, object) {
            Ok(true) => webhooks::call(self.streams, hook, &self.request, object, &self.old).await,
            Ok(false) => Ok(WebhookResponse::default()),
            Err(why) => Err(format!("matchConditions: {why}")),
        };
        let why = match response {
            Ok(response) => return response.allowing(name),
            Err(why) => why,
        };
        let excuse = match hook.webhook.failure_policy {
            WebhookFailurePolicy::Ignore => "its failurePolicy is Ignore",
            WebhookFailurePolicy::Fail if hook.depends_on(self.state, &self.request, object) => {
                "it depends on this object"
            }
            WebhookFailurePolicy::Fail => {
                let message = format!(
                    "failed calling webhook {name:?}: {why}; repair it, or delete {}",
                    hook.configuration
                );
                return Err(Failure::Webhook { code: 500, message });
            }
        };
        Ok(WebhookResponse::warning(format!(
            "webhook {name:?} was skipped, as {excuse}: {why}"
        )))
    }
}

/// Reviews a request that webhooks can only allow or deny; returns their warnings.
pub(crate) async fn review(
    streams: &Arc<Streams>,
    state: &State,
    request: Request<'_>,
    object: Value,
    old: impl FnOnce() -> Value,
) -> Result<Vec<String>, Failure> {
    let Some(mut chain) = Chain::of(streams, state, request, old) else {
        return Ok(Vec::new());
    };
    let refuse = |_: Value| Err("this request can only be allowed or denied".to_owned());
    if chain.run(object, &refuse).await?.is_some() {
        let message =
            "an admission webhook sent a patch, but this request can only be allowed or denied".to_owned();
        return Err(Failure::Webhook { code: 500, message });
    }
    Ok(chain.into_warnings())
}
