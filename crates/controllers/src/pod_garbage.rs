//! Garbage collection of pods: those of deleted nodes, terminating ones of nodes that are out of service, and surplus terminated ones.

use std::time::Duration;

use skep_api::{Kind, Node, Object, ObjectKey, Pod, PodPhase, Resource};
use skep_state::{Change, DeleteOptions, State, StateEvent, Verb};

use crate::{Context, Controller, EventNote, Reconciled, node::out_of_service, status_change};

const NAME: &str = "pod-garbage-collector";

/// Interval between counts of terminated pods.
const SWEEP: Duration = Duration::from_secs(20);

/// The most pods removed in one pass; the next one continues.
const PODS_PER_PASS_MAX: usize = 500;

/// Removes pods that no agent will remove. Its keys are such pods, names of deleted nodes, and the empty key for terminated pods.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PodGarbageCollector;

impl Controller for PodGarbageCollector {
    fn name(&self) -> &'static str {
        NAME
    }

    fn wakes(&self, state: &State, event: &StateEvent) -> Vec<ObjectKey> {
        match (event.kind, event.after.as_deref()) {
            (Kind::Node, None) => vec![(*event.key).clone()],
            (Kind::Node, Some(object))
                if Node::from_object(object).is_some_and(out_of_service::is_declared) =>
            {
                let pods = state.pods_on(&event.key.name);
                pods.filter_map(|pod| abandoned(state, pod)).collect()
            }
            (Kind::Pod, Some(object)) => {
                let pod = Pod::from_object(object);
                pod.and_then(|pod| abandoned(state, pod)).into_iter().collect()
            }
            _ => Vec::new(),
        }
    }

    fn all(&self, state: &State) -> Vec<ObjectKey> {
        let pods = state.list::<Pod>(None);
        let mut keys: Vec<ObjectKey> = pods.filter_map(|pod| abandoned(state, pod)).collect();
        keys.push(ObjectKey::default());
        keys.sort_unstable();
        keys.dedup();
        keys
    }

    fn reconcile(&self, ctx: &Context<'_>, key: &ObjectKey) -> Reconciled {
        let mut result = Reconciled::default();
        if *key == ObjectKey::default() {
            sweep(ctx, &mut result);
        } else if key.namespace.is_empty() {
            remove_pods_of(ctx, key, &mut result);
        } else if let Some(pod) = ctx.state.get::<Pod>(key)
            && abandoned(ctx.state, pod).as_ref() == Some(key)
        {
            // A finalizer may keep the object, which must not keep the volumes.
            if !pod.spec.node_name.is_empty() && !pod.is_terminal() {
                result.changes.push(fail_and_remove(pod));
            } else {
                remove(ctx.state, pod, &mut result);
            }
        }
        result
    }
}

/// The key under which an abandoned pod is removed: the node's if that was deleted, or the pod's own if it is being deleted
/// and has no node that is in service.
fn abandoned(state: &State, pod: &Pod) -> Option<ObjectKey> {
    if !is_removable(pod) {
        return None;
    }
    let key = ObjectKey::cluster(&pod.spec.node_name);
    match state.get::<Node>(&key) {
        None if !key.name.is_empty() => Some(key),
        node => {
            (pod.metadata.is_deleting() && node.is_none_or(out_of_service::is_declared)).then(|| pod.key())
        }
    }
}

fn is_removable(pod: &Pod) -> bool {
    !pod.metadata.is_deleting() || pod.metadata.deletion_grace_period_seconds != Some(0)
}

/// Removes the pods of a deleted node after the time of a lease without a sign of life: a running agent would register
/// again and keep its pods.
fn remove_pods_of(ctx: &Context<'_>, node: &ObjectKey, result: &mut Reconciled) {
    if ctx.state.get::<Node>(node).is_some() {
        return;
    }
    let pods = ctx.state.pods_on(&node.name).filter(|pod| is_removable(pod));
    let mut pods = pods.take(PODS_PER_PASS_MAX).peekable();
    if pods.peek().is_none() {
        return;
    }
    if let Some(lease) = ctx.leases.get(&node.name) {
        let gone = lease
            .renewed
            .plus(ctx.settings.lease(ctx.state.count(Kind::Node)));
        if ctx.now < gone {
            return result.again_at(ctx.now, gone);
        }
    }
    for pod in pods {
        // Continues with those beyond the limit.
        result.again_in = (result.changes.len() + 1 == PODS_PER_PASS_MAX).then_some(Duration::ZERO);
        let message = format!("Node {} is gone: the pod is removed", node.name);
        result
            .events
            .push(EventNote::warning(pod, NAME, "NodeGone", message));
        remove(ctx.state, pod, result);
    }
}

/// One transaction: a pod that is removed without the status would not be reconciled again.
fn fail_and_remove(pod: &Pod) -> Change {
    let mut ended = pod.clone();
    ended.status.phase = PodPhase::Failed;
    Change::new(Verb::All(vec![
        status_change(ended),
        removal(&pod.clone().into()),
    ]))
}

fn remove(state: &State, pod: &Pod, result: &mut Reconciled) {
    if let Some(object) = state.object(Kind::Pod, &pod.key()) {
        result.changes.push(removal(object));
    }
}

fn removal(pod: &Object) -> Change {
    let options = DeleteOptions {
        grace_seconds: Some(0),
        ..DeleteOptions::default()
    };
    Change::delete(pod, options)
}

/// Removes terminated pods above the limit: evicted ones first, then the oldest.
fn sweep(ctx: &Context<'_>, result: &mut Reconciled) {
    let mut ended: Vec<&Pod> = ctx
        .state
        .list::<Pod>(None)
        .filter(|pod| pod.is_terminal() && !pod.metadata.is_deleting())
        .collect();
    let surplus = ended.len().saturating_sub(ctx.settings.terminated_pods_max);
    ended.sort_by_key(|pod| {
        let evicted = pod.status.phase == PodPhase::Failed && pod.status.reason == "Evicted";
        (!evicted, pod.metadata.creation_timestamp, pod.key())
    });
    for pod in ended.into_iter().take(surplus.min(PODS_PER_PASS_MAX)) {
        remove(ctx.state, pod, result);
    }
    result.again_in = Some(if surplus > PODS_PER_PASS_MAX {
        Duration::ZERO
    } else {
        SWEEP
    });
}

#[cfg(test)]
mod tests {
    use skep_api::Namespace;
    use skep_state::Entry;
    use skep_test_kit::{at, pod};

    use super::*;

    fn is_accepted(state: &mut State, change: Change) -> bool {
        let entry = Entry {
            request_id: String::new(),
            sent: None,
            now: at(0),
            changes: vec![change],
        };
        state.apply(&entry)[0].is_ok()
    }

    #[test]
    fn a_pod_whose_status_was_just_written_is_left_to_the_next_pass() {
        let mut state = State::default();
        let mut namespace = Namespace::default();
        namespace.metadata.name = "default".into();
        namespace.metadata.uid = "default".into();
        is_accepted(&mut state, Change::create(namespace));
        assert!(is_accepted(&mut state, Change::create(pod("a").build())));
        let stored = |state: &State| state.list::<Pod>(None).next().cloned();
        let mut seen = stored(&state).unwrap();
        let late = fail_and_remove(&seen);
        seen.status.reason = "Audited".into();
        assert!(is_accepted(&mut state, Change::update_status(seen)));
        assert!(!is_accepted(&mut state, late));
        let seen = stored(&state).unwrap();
        assert_eq!(seen.status.reason, "Audited");
        assert!(is_accepted(&mut state, fail_and_remove(&seen)));
        assert!(stored(&state).is_none());
    }
}
