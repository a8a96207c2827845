//! The order of starts in a stack (`depends_on`): removes a pod's scheduling gates when the services that they name are up.

use std::collections::BTreeMap;

use skep_api::{
    Condition, Job, Kind, ObjectKey, Pod, PodPhase, Resource, StringMap,
    stack::{SERVICE, StartCondition, is_held_back},
};
use skep_state::{Change, State, StateEvent};

use crate::{Context, Controller, Reconciled};

/// Removes the gates of [`StartCondition`]. Its keys are namespaces.
#[derive(Clone, Copy, Debug)]
pub(crate) struct StartOrderController;

impl Controller for StartOrderController {
    fn name(&self) -> &'static str {
        "start-order-controller"
    }

    fn kind(&self) -> Option<Kind> {
        Some(Kind::Namespace)
    }

    fn wakes(&self, _: &State, event: &StateEvent) -> Vec<ObjectKey> {
        let after = event
            .after
            .as_deref()
            .filter(|_| matches!(event.kind, Kind::Pod | Kind::Job));
        after
            .filter(|object| {
                object.meta().labels.contains_key(SERVICE) || Pod::from_object(object).is_some_and(waits)
            })
            .map(|_| ObjectKey::cluster(&event.key.namespace))
            .into_iter()
            .collect()
    }

    fn all(&self, state: &State) -> Vec<ObjectKey> {
        let waiting = state.unbound_pods().filter(|pod| waits(pod));
        waiting
            .map(|pod| ObjectKey::cluster(&pod.metadata.namespace))
            .collect()
    }

    fn reconcile(&self, ctx: &Context<'_>, key: &ObjectKey) -> Reconciled {
        let mut result = Reconciled::default();
        let mut open: BTreeMap<&str, bool> = BTreeMap::new();
        let pods = ctx.state.unbound_pods();
        for pod in pods.filter(|pod| pod.metadata.namespace == key.name && waits(pod)) {
            let gates = &pod.spec.scheduling_gates;
            for gate in gates {
                open.entry(&gate.name)
                    .or_insert_with(|| is_open(ctx.state, &key.name, &gate.name));
            }
            if gates.iter().any(|gate| open[gate.name.as_str()]) {
                let mut pod = pod.clone();
                pod.spec.scheduling_gates.retain(|gate| !open[gate.name.as_str()]);
                result.changes.push(Change::update(pod));
            }
        }
        result
    }
}

/// True if the pod waits for another service, not for a node.
fn waits(pod: &Pod) -> bool {
    let mut gates = pod.spec.scheduling_gates.iter();
    gates.any(|gate| StartCondition::of_gate(&gate.name).is_some())
}

fn is_open(state: &State, namespace: &str, gate: &str) -> bool {
    let Some((condition, service)) = StartCondition::of_gate(gate) else {
        return false;
    };
    // A complete Job meets every condition, also after its pods have been collected.
    let job = state.get::<Job>(&ObjectKey::new(namespace, service));
    if job.is_some_and(|job| {
        !job.metadata.is_deleting() && Condition::is_true(&job.status.conditions, "Complete")
    }) {
        return true;
    }
    let labels = StringMap::from([(SERVICE.to_owned(), service.to_owned())]);
    let mut pods = state
        .pods_labelled(namespace, &labels)
        .filter(|pod| !pod.metadata.is_deleting());
    match condition {
        StartCondition::Started => pods.any(|pod| pod.status.phase != PodPhase::Pending || is_held_back(pod)),
        StartCondition::Healthy => pods.any(Pod::is_ready),
        StartCondition::Completed => false,
    }
}
