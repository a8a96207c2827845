//! Rewrites a list of conditions in the status of a custom object.

use serde::Deserialize;
use serde_json::Value;
use skep_api::{Condition, ConditionStatus, CustomObject, Time};
use skep_net_gateway::Fault;

use crate::Context;

/// The types that skep sets, and removes where they no longer apply. Others are left to whoever has added them.
const OWN: [&str; 5] = [
    "Accepted",
    "Programmed",
    "ResolvedRefs",
    "Conflicted",
    "InsecureFrontendValidationMode",
];

/// The next conditions of an object, a listener or a parent.
pub(super) struct Conditions {
    before: Vec<Condition>,
    after: Vec<Condition>,
    generation: i64,
    now: Time,
}

impl Conditions {
    /// `holder` is the part of the present status that has the field `conditions`.
    pub(super) fn new(ctx: &Context<'_>, object: &CustomObject, holder: Option<&Value>) -> Self {
        let before = holder.and_then(|holder| Vec::deserialize(&holder["conditions"]).ok());
        Self {
            before: before.unwrap_or_default(),
            after: Vec::new(),
            generation: object.metadata.generation,
            now: ctx.now.whole_secs(),
        }
    }

    /// A condition that holds unless there is a fault; its reason is its type then.
    pub(super) fn set(&mut self, r#type: &str, fault: Option<&Fault>, message: &str) {
        match fault {
            Some(fault) => self.state(r#type, false, fault.reason, &fault.message),
            None => self.state(r#type, true, r#type, message),
        }
    }

    pub(super) fn state(&mut self, r#type: &str, holds: bool, reason: &str, message: &str) {
        let status = if holds {
            ConditionStatus::True
        } else {
            ConditionStatus::False
        };
        let same = Condition::find(&self.before, r#type).filter(|before| before.status == status);
        self.after.push(Condition {
            last_transition_time: same.and_then(|same| same.last_transition_time).or(Some(self.now)),
            observed_generation: self.generation,
            ..Condition::new(r#type, status, reason, message)
        });
    }

    pub(super) fn finish(mut self) -> Vec<Condition> {
        self.after.extend(
            self.before
                .into_iter()
                .filter(|other| !OWN.contains(&other.r#type.as_str())),
        );
        self.after
    }
}

/// The items of a list in the status.
pub(super) fn listed<'a>(object: &'a CustomObject, list: &str) -> &'a [Value] {
    let items = object.field("status").and_then(|status| status[list].as_array());
    items.map_or_default(Vec::as_slice)
}
