//! Second interfaces: assigns their addresses to pods, and publishes the agents' reports as Multus' annotation.

mod ledger;
mod replica;

use serde_json::{Value, json};
use skep_api::{Condition, ConditionStatus, Kind, ObjectKey, Pod, Resource};
use skep_net_plan::attachment::{
    ASSIGNED, ASSIGNMENT, ATTACHED, Assignment, NETWORK_STATUS, SINCE, definition_kind,
};
use skep_state::{Change, State, StateEvent, Verb};

use self::ledger::Ledger;
use crate::{
    Context, Controller, EventNote, Reconciled,
    pods::{is_active, versions},
};

const NAME: &str = "network-attachment-controller";

/// Has a single key, so that no two pods of one pass get the same address.
#[derive(Clone, Copy, Debug)]
pub(crate) struct AttachmentController;

impl Controller for AttachmentController {
    fn name(&self) -> &'static str {
        NAME
    }

    fn wakes(&self, state: &State, event: &StateEvent) -> Vec<ObjectKey> {
        let is_concerned = match versions::<Pod>(event) {
            Some((before, after)) => after.or(before).is_some_and(has_networks),
            None => event.kind == definition_kind() || changes_a_precondition(state, event),
        };
        Vec::from_iter(is_concerned.then(key))
    }

    fn all(&self, state: &State) -> Vec<ObjectKey> {
        Vec::from_iter(pods(state).next().map(|_| key()))
    }

    fn reconcile(&self, ctx: &Context<'_>, _: &ObjectKey) -> Reconciled {
        let mut result = Reconciled::default();
        let pods = Vec::from_iter(pods(ctx.state));
        let active = pods.iter().copied().filter(|pod| is_active(pod));
        let (assigned, mut waiting): (Vec<&Pod>, Vec<&Pod>) =
            active.partition(|pod| Condition::is_true(&pod.status.conditions, ASSIGNED));
        result
            .changes
            .extend(assigned.into_iter().filter_map(publish_status));
        if waiting.is_empty() || ctx.state.format() < SINCE {
            return result;
        }
        waiting.sort_by_key(|pod| pod.metadata.creation_timestamp);
        let mut ledger = Ledger::new(ctx.state, &pods);
        for pod in waiting {
            let assignment = ledger
                .assign(pod)
                .map_or_else(Assignment::Waiting, Assignment::Interfaces);
            record(ctx, pod, &assignment, &mut result);
        }
        result
    }
}

/// One line for each pod that waits for a second interface, for `skep status`.
pub(crate) fn warnings(state: &State) -> impl Iterator<Item = (ObjectKey, String)> {
    pods(state).filter(|pod| is_active(pod)).filter_map(|pod| {
        let problem = match Assignment::of(pod)? {
            Assignment::Waiting(why) => why,
            // The summary has a finding for this pod.
            Assignment::Interfaces(_) if pod.is_ready() => return None,
            Assignment::Interfaces(_) => report(pod, ConditionStatus::False)?.to_owned(),
        };
        Some((pod.key(), problem))
    })
}

/// True if the pod has second interfaces, or waits for them.
pub(crate) fn has_networks(pod: &Pod) -> bool {
    pod.metadata.annotations.contains_key(ASSIGNMENT)
}

/// The annotations of a namespace have its grants, and those of a node its agent's format.
fn changes_a_precondition(state: &State, event: &StateEvent) -> bool {
    let [before, after] = [&event.before, &event.after]
        .map(|object| object.as_deref().map(|object| &object.meta().annotations));
    matches!(event.kind, Kind::Namespace | Kind::Node)
        && before != after
        && state.objects(definition_kind(), None).next().is_some()
}

fn key() -> ObjectKey {
    ObjectKey::cluster("networks")
}

fn pods(state: &State) -> impl Iterator<Item = &Pod> {
    state
        .list::<Pod>(None)
        .filter(|pod| has_networks(pod) && !pod.spec.node_name.is_empty())
}

fn record(ctx: &Context<'_>, pod: &Pod, assignment: &Assignment, result: &mut Reconciled) {
    let mut new = pod.clone();
    assignment.write(&mut new);
    if let Assignment::Waiting(why) = assignment {
        if new.metadata != pod.metadata {
            result
                .events
                .push(EventNote::normal(pod, NAME, "WaitingForNetwork", why));
            result.changes.push(Change::update(new));
        }
        return;
    }
    let update = Change::update(new.clone());
    let condition = Condition {
        last_transition_time: Some(ctx.now.whole_secs()),
        ..Condition::new(ASSIGNED, ConditionStatus::True, "", "")
    };
    Condition::set(&mut new.status.conditions, condition);
    result
        .changes
        .push(Change::new(Verb::All(vec![update, Change::update_status(new)])));
}

fn report(pod: &Pod, status: ConditionStatus) -> Option<&str> {
    let condition = Condition::find(&pod.status.conditions, ATTACHED)?;
    (condition.status == status).then_some(&condition.message)
}

fn publish_status(pod: &Pod) -> Option<Change> {
    let mut interfaces: Vec<Value> = serde_json::from_str(report(pod, ConditionStatus::True)?).ok()?;
    let addresses = Vec::from_iter(pod.status.pod_ips.iter().map(|address| &address.ip));
    interfaces.insert(
        0,
        json!({"name": "skep", "interface": "eth0", "ips": addresses, "default": true}),
    );
    let text = Value::from(interfaces).to_string();
    (pod.metadata.annotations.get(NETWORK_STATUS) != Some(&text)).then(|| {
        let mut pod = pod.clone();
        pod.metadata.annotations.insert(NETWORK_STATUS.to_owned(), text);
        Change::update(pod)
    })
}
