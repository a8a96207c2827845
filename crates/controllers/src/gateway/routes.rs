//! The status of routes and policies: one entry for each Gateway of skep and each Service, beside those of other controllers.

use serde_json::{Value, json};
use skep_api::CustomObject;
use skep_net_gateway::{BackendTlsPolicy, CONTROLLER, Fault, GROUP, Route};

use super::conditions::{Conditions, listed};
use crate::Context;

/// The most entries that the schema allows for a policy.
const ANCESTORS_MAX: usize = 16;

pub(super) fn route_status(ctx: &Context<'_>, object: &CustomObject) -> Option<Value> {
    let route = Route::of(ctx.state, object)?;
    let mut entries = Entries::new(object, "parents", "parentRef");
    let gateways = route.parents.iter().map(|parent| (parent, "listener "));
    for (parent, noun) in gateways.chain(route.services.iter().map(|parent| (parent, ""))) {
        let listeners = Vec::from_iter(
            parent
                .attachments
                .iter()
                .flatten()
                .map(|one| one.listener.as_str()),
        );
        let mut message = format!("attached to {noun}{}", listeners.join(", "));
        if !route.ignored().is_empty() {
            message = format!("{message}; without effect: {}", route.ignored().join(", "));
        }
        entries.add(ctx, &json!(parent.reference), |conditions| {
            conditions.set("Accepted", parent.attachments.as_ref().err(), &message);
            conditions.set(
                "ResolvedRefs",
                route.unresolved(),
                "all backends exist, and may be used",
            );
        });
    }
    entries.finish()
}

pub(super) fn policy_status(ctx: &Context<'_>, object: &CustomObject) -> Option<Value> {
    let policy = BackendTlsPolicy::of(object)?;
    let unresolved = policy.check(ctx.state).err();
    let unusable = unresolved
        .as_ref()
        .map(|fault| Fault::new("NoValidCACertificate", &fault.message));
    let refusal = policy.conflict(ctx.state).or(unusable);
    let mut entries = Entries::new(object, "ancestors", "ancestorRef");
    let free_slots = ANCESTORS_MAX.saturating_sub(entries.foreign().count());
    for gateway in policy.gateways(ctx.state).into_iter().take(free_slots) {
        let reference = json!({ "group": GROUP, "kind": "Gateway", "namespace": gateway.namespace, "name": gateway.name });
        entries.add(ctx, &reference, |conditions| {
            conditions.set(
                "Accepted",
                refusal.as_ref(),
                "the Gateway speaks TLS to the targets",
            );
            conditions.set("ResolvedRefs", unresolved.as_ref(), "the authorities exist");
        });
    }
    entries.finish()
}

/// The list in a status, which several controllers share.
struct Entries<'a> {
    object: &'a CustomObject,
    list: &'static str,
    /// The field of an entry that names the Gateway.
    field: &'static str,
    own: Vec<Value>,
}

impl<'a> Entries<'a> {
    fn new(object: &'a CustomObject, list: &'static str, field: &'static str) -> Self {
        Self {
            object,
            list,
            field,
            own: Vec::new(),
        }
    }

    fn add(&mut self, ctx: &Context<'_>, reference: &Value, fill: impl FnOnce(&mut Conditions)) {
        let mut present = listed(self.object, self.list).iter();
        let before = present.find(|entry| is_own(entry) && entry[self.field] == *reference);
        let mut conditions = Conditions::new(ctx, self.object, before);
        fill(&mut conditions);
        self.own.push(
            json!({ self.field: reference, "controllerName": CONTROLLER, "conditions": conditions.finish() }),
        );
    }

    fn foreign(&self) -> impl Iterator<Item = &'a Value> + use<'a> {
        listed(self.object, self.list)
            .iter()
            .filter(|entry| !is_own(entry))
    }

    /// `None` if skep's entries are as they were, in whichever order another controller has put the list.
    fn finish(self) -> Option<Value> {
        let present = Vec::from_iter(
            listed(self.object, self.list)
                .iter()
                .filter(|entry| is_own(entry)),
        );
        let is_same =
            present.len() == self.own.len() && self.own.iter().all(|entry| present.contains(&entry));
        (!is_same).then(|| json!({ self.list: Vec::from_iter(self.foreign().chain(&self.own)) }))
    }
}

fn is_own(entry: &Value) -> bool {
    entry["controllerName"] == CONTROLLER
}
