//! Webhooks and admission policies for the writes of the server's own controllers and tasks, which they see as a client's.
//!
//! Events are not reviewed: they also report that a webhook is down.

use std::{cell::RefCell, collections::BTreeMap, sync::Arc};

use serde_json::{Value, json};
use skep_access::Caller;
use skep_api::{
    Kind, Object, ObjectKey, OperationType, admit::Validation, merge::merge_patch,
    well_known::IN_EVERY_NAMESPACE,
};
use skep_state::{Change, Outcome, Refusal, State, Verb};

use super::{
    Chain, Request,
    policies::{self, Selection},
    review, review_binding,
    webhooks::{self, Hook},
};
use crate::{
    failure::Failure,
    scale::{as_patch, scale_of},
    streams::Streams,
};

/// Its updates of workloads are those of their `scale`.
pub(crate) const POD_AUTOSCALER: &str = "horizontal-pod-autoscaler";

const CONFIGURATIONS: [Kind; 4] = [
    Kind::MutatingAdmissionPolicyBinding,
    Kind::MutatingWebhookConfiguration,
    Kind::ValidatingAdmissionPolicyBinding,
    Kind::ValidatingWebhookConfiguration,
];

/// Finds the changes that a webhook or a policy of one state selects.
pub(crate) struct Scope<'a> {
    state: &'a State,
    caller: Caller,
    rules: RefCell<BTreeMap<Target, Rules>>,
}

type Rules = (Vec<Hook>, Vec<Selection>);

/// The kind, the subresource and the operation of a write.
type Target = (Kind, &'static str, u8);

/// A controller's change, in the terms of an admission request.
struct Write<'a> {
    operation: OperationType,
    kind: Kind,
    subresource: &'static str,
    key: ObjectKey,
    stated: Option<&'a Object>,
    live: Option<&'a Object>,
}

impl<'a> Scope<'a> {
    /// `None` in a cluster without webhooks and policies.
    pub(crate) fn of(state: &'a State) -> Option<Self> {
        CONFIGURATIONS
            .into_iter()
            .any(|kind| state.count(kind) > 0)
            .then(|| Self {
                state,
                caller: Caller::controller(""),
                rules: RefCell::default(),
            })
    }

    pub(crate) fn selects(&self, change: &Change) -> bool {
        if let Verb::All(changes) = &change.verb {
            return changes.iter().any(|change| self.selects(change));
        }
        let Some(write) = Write::of(self.state, &self.caller, change) else {
            return false;
        };
        let request = write.request(&self.caller);
        let mut rules = self.rules.borrow_mut();
        let (hooks, policies) = rules
            .entry((write.kind, write.subresource, write.operation as u8))
            .or_insert_with(|| {
                let hooks = webhooks::hooks(self.state, &request).into_iter().flatten();
                (hooks.collect(), policies::selections(self.state, &request))
            });
        if hooks.is_empty() && policies.is_empty() {
            return false;
        }
        let labels = |object: Option<&Object>| {
            object.map_or(
                Value::Null,
                |one| json!({ "metadata": { "labels": one.meta().labels } }),
            )
        };
        let new = match write.subresource {
            "" => labels(write.stated),
            "status" | "finalize" => labels(write.live),
            _ => json!({ "metadata": {} }),
        };
        let old = if write.subresource == "scale" {
            new.clone()
        } else {
            labels(write.live)
        };
        let versions = [&new, &old];
        hooks
            .iter()
            .any(|hook| hook.selects(self.state, &request, versions))
            || policies
                .iter()
                .any(|policy| policy.selects(self.state, &request, versions))
    }
}

impl<'a> Write<'a> {
    fn of(state: &'a State, caller: &Caller, change: &'a Change) -> Option<Self> {
        let (operation, subresource, kind, key, stated) = match &change.verb {
            Verb::Create(object) => (
                OperationType::Create,
                "",
                object.kind(),
                object.key(),
                Some(&**object),
            ),
            Verb::Update(object) => (
                OperationType::Update,
                updated_part(state, caller, object),
                object.kind(),
                object.key(),
                Some(&**object),
            ),
            Verb::UpdateStatus(object) => (
                OperationType::Update,
                "status",
                object.kind(),
                object.key(),
                Some(&**object),
            ),
            Verb::Delete { kind, key, .. } => (OperationType::Delete, "", *kind, key.clone(), None),
            Verb::Bind { pod, .. } => (OperationType::Create, "binding", Kind::Pod, pod.clone(), None),
            Verb::Evict { pod, .. } => (OperationType::Create, "eviction", Kind::Pod, pod.clone(), None),
            _ => return None,
        };
        let live = state
            .object(kind, &key)
            .filter(|_| operation != OperationType::Create);
        // No webhook could refuse its creation, so none holds a namespace by refusing its deletion.
        let is_root_ca = kind == Kind::ConfigMap && IN_EVERY_NAMESPACE.contains(&(kind, &key.name));
        let is_request =
            kind != Kind::Event && !is_root_ca && (live.is_some() || operation == OperationType::Create);
        // The cluster's own keys are for no client to see.
        let is_secret =
            |object: &Object| matches!(object, Object::Secret(secret) if skep_access::is_cluster_key(secret));
        let live = live.map(AsRef::as_ref);
        (is_request && !stated.into_iter().chain(live).any(is_secret)).then_some(Self {
            operation,
            kind,
            subresource,
            key,
            stated,
            live,
        })
    }

    fn request<'r>(&'r self, caller: &'r Caller) -> Request<'r> {
        Request {
            subresource: self.subresource,
            ..Request::new(self.operation, self.kind, &self.key, &caller.user)
        }
    }

    /// The whole object after the write: an update keeps the status, and a write of the status all else.
    fn result(&self) -> Option<Object> {
        let (mut whole, status) = match (self.stated?, self.live) {
            (stated, None) => return Some(stated.clone()),
            (stated, Some(live)) if self.subresource != "status" => (stated.clone(), live),
            (stated, Some(live)) => (live.clone(), stated),
        };
        whole.copy_status(status);
        Some(whole)
    }
}

/// The subresource through which Kubernetes' controller makes this update. A rule for the whole object does not match it.
fn updated_part(state: &State, caller: &Caller, new: &Object) -> &'static str {
    match (new, state.object(new.kind(), &new.key()).map(AsRef::as_ref)) {
        (Object::Namespace(new), Some(Object::Namespace(live))) if new.spec != live.spec => "finalize",
        _ if caller
            .user
            .name
            .strip_suffix(POD_AUTOSCALER)
            .is_some_and(|rest| rest.ends_with(':')) =>
        {
            "scale"
        }
        _ => "",
    }
}

/// The change as webhooks and policies have left it.
///
/// # Errors
/// If one of them refuses a part of it, or fails.
pub(crate) async fn admit(
    streams: &Arc<Streams>,
    caller: &Caller,
    change: &Change,
) -> Result<Change, Failure> {
    let state = streams.replica.view();
    let only_if = change.only_if.clone();
    if let Verb::All(changes) = &change.verb {
        let mut admitted = Vec::new();
        for change in changes {
            admitted.push(Box::pin(admit(streams, caller, change)).await?);
        }
        return Ok(Change {
            only_if,
            verb: Verb::All(admitted),
        });
    }
    let Some(write) = Write::of(&state, caller, change) else {
        return Ok(change.clone());
    };
    let request = write.request(caller);
    let metadata = json!({ "name": write.key.name, "namespace": write.key.namespace });
    let old = || write.live.map_or(Value::Null, |live| document(&state, live));
    let verb = match (&change.verb, write.result()) {
        (Verb::Bind { node, .. }, _) => {
            let binding = json!({"apiVersion": "v1", "kind": "Binding", "metadata": metadata, "target": {"kind": "Node", "name": node}});
            return Ok(review_binding(streams, &state, request, (binding, only_if))
                .await?
                .0);
        }
        (Verb::Evict { .. }, _) => {
            let eviction = json!({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": metadata});
            review(streams, &state, request, eviction, old).await?;
            None
        }
        (_, None) => review(streams, &state, request, Value::Null, old)
            .await
            .map(|_| None)?,
        (verb, Some(result)) if write.subresource == "scale" => {
            let old = write.live.map(|live| scale_of(&state, live)).transpose()?;
            let mutated = match Chain::of(streams, &state, request, || old.unwrap_or_default()) {
                Some(mut chain) => chain.run(scale_of(&state, &result)?, &Ok).await?,
                None => None,
            };
            let scaled = |scale: Value| {
                let patch = as_patch(&state, write.kind, &scale["spec"]["replicas"])?;
                with_mutation(
                    &state,
                    verb,
                    &result,
                    merge_patch(&document(&state, &result), &patch),
                )
            };
            mutated.map(scaled).transpose()?
        }
        (verb, Some(result)) => match Chain::of(streams, &state, request, old) {
            Some(mut chain) => {
                let mutated = chain.run(document(&state, &result), &Ok).await?;
                mutated
                    .map(|mutated| with_mutation(&state, verb, &result, mutated))
                    .transpose()?
            }
            None => None,
        },
    };
    Ok(Change {
        only_if,
        verb: verb.unwrap_or_else(|| change.verb.clone()),
    })
}

/// Writes the changes of a task that pass their review. A refusal is the outcome of its change.
///
/// # Errors
/// If the log cannot be written.
pub(crate) async fn propose(
    streams: &Arc<Streams>,
    controller: &str,
    changes: Vec<Change>,
) -> Result<Vec<Outcome>, Failure> {
    let state = streams.replica.view();
    let caller = Caller::controller(controller);
    let is_selected = Scope::of(&state).is_some_and(|mut scope| {
        scope.caller = caller.clone();
        changes.iter().any(|change| scope.selects(change))
    });
    if !is_selected {
        return streams.replica.propose("", changes).await;
    }
    let mut admitted = Vec::new();
    let mut refusals = Vec::new();
    for change in &changes {
        match admit(streams, &caller, change).await {
            Ok(change) => {
                admitted.push(change);
                refusals.push(None);
            }
            Err(failure) => refusals.push(Some(Err(Refusal::Invalid(explain(failure))))),
        }
    }
    let written = if admitted.is_empty() {
        Vec::new()
    } else {
        streams.replica.propose("", admitted).await?
    };
    let mut written = written.into_iter();
    Ok(refusals
        .into_iter()
        .filter_map(|refusal| refusal.or_else(|| written.next()))
        .collect())
}

pub(crate) fn explain(failure: Failure) -> String {
    tonic::Status::from(failure).message().to_owned()
}

fn document(state: &State, object: &Object) -> Value {
    if object.kind().is_custom() {
        state.catalog().document(object, object.kind().version())
    } else {
        skep_server_rest::document(object)
    }
}

/// A controller would not recognize an object with another name or owner, and create others without end.
fn with_mutation(state: &State, verb: &Verb, proposed: &Object, mut mutated: Value) -> Result<Verb, Failure> {
    let (kind, key) = (proposed.kind(), proposed.key());
    skep_server_rest::remove_additions(Some(proposed), &mut mutated);
    let invalid = |causes| Failure::Invalid {
        kind: Some(kind),
        key: key.clone(),
        causes,
    };
    if matches!(verb, Verb::UpdateStatus(_)) {
        let decoded = if kind.is_custom() {
            state.decode(mutated, Validation::Ignore)
        } else {
            skep_api::admit::decode_status(kind, mutated, Validation::Ignore)
        };
        let mut object = proposed.clone();
        object.take_status(decoded.map_err(invalid)?.object);
        return Ok(Verb::UpdateStatus(Box::new(object.only_status())));
    }
    let mut object = state.decode(mutated, Validation::Ignore).map_err(invalid)?.object;
    let own = proposed.meta();
    if object.kind() != kind || object.key() != key || object.meta().controller() != own.controller() {
        let why = "a webhook or a policy has changed its name or its owner".to_owned();
        return Err(Failure::Forbidden(kind, key, why));
    }
    let stated = std::mem::replace(object.meta_mut(), own.clone());
    let meta = object.meta_mut();
    meta.labels = stated.labels;
    meta.annotations = stated.annotations;
    meta.finalizers = stated.finalizers;
    meta.owner_references = stated.owner_references;
    object.copy_status(proposed);
    if matches!(verb, Verb::Create(_)) {
        return Ok(Verb::Create(Box::new(object)));
    }
    let live = state.object(kind, &key);
    let causes = live.map_or_default(|live| skep_api::validate::update(live, &object));
    let known = live.map_or_default(|live| skep_api::validate::update(live, proposed));
    if causes.iter().any(|cause| !known.contains(cause)) {
        return Err(invalid(causes));
    }
    Ok(Verb::Update(Box::new(object)))
}
