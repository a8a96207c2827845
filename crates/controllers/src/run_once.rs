//! Services of a stack that run to their end without being Jobs. Their pod stays, and a drain or a lost node would replace it and
//! run the task again. So its owner remembers the completion, and a successor of the same template waits behind a scheduling gate.

use skep_admission::plugins::run_once::{is_done, sole_owner, template_hash};
use skep_api::{
    Kind, ObjectKey, Pod, Resource,
    stack::{COMPLETED, Ending, SERVICE, is_held_back},
};
use skep_state::{Change, State, StateEvent};

use crate::{
    Context, Controller, Reconciled,
    pods::{is_active, versions},
};

/// Sets the annotation [`COMPLETED`], and opens the gate once somebody has removed it. Its keys are those of pods.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RunOnceController;

impl Controller for RunOnceController {
    fn name(&self) -> &'static str {
        "run-once-controller"
    }

    fn kind(&self) -> Option<Kind> {
        Some(Kind::Pod)
    }

    fn wakes(&self, state: &State, event: &StateEvent) -> Vec<ObjectKey> {
        if let Some((_, pod)) = versions::<Pod>(event) {
            let pod = pod.filter(|pod| is_held_back(pod) || has_completed(pod));
            return pod.map(Resource::key).into_iter().collect();
        }
        let before = event.before.as_deref();
        if before.is_none_or(|owner| !owner.meta().annotations.contains_key(COMPLETED)) {
            // The owner's status changes when its pod ends, and that write may have won over the annotation.
            let owner = before.filter(|owner| owner.meta().labels.contains_key(SERVICE));
            let owned = owner
                .into_iter()
                .flat_map(|owner| state.owned_by(&owner.meta().uid));
            let pods = owned.filter_map(|pod| Pod::from_object(pod));
            return pods.filter(|pod| has_completed(pod)).map(Resource::key).collect();
        }
        let held = state.unbound_pods().filter(|pod| is_held_back(pod));
        held.map(Resource::key).collect()
    }

    fn all(&self, state: &State) -> Vec<ObjectKey> {
        let pods = state.list::<Pod>(None);
        pods.filter(|pod| is_held_back(pod) || has_completed(pod))
            .map(Resource::key)
            .collect()
    }

    fn reconcile(&self, ctx: &Context<'_>, key: &ObjectKey) -> Reconciled {
        let change = ctx.state.get(key).and_then(|pod| next(ctx.state, pod));
        Reconciled {
            changes: change.into_iter().collect(),
            ..Reconciled::default()
        }
    }
}

fn next(state: &State, pod: &Pod) -> Option<Change> {
    if is_done(state, pod) {
        return None;
    }
    if is_held_back(pod) {
        let mut pod = pod.clone();
        pod.spec.scheduling_gates.retain(|gate| gate.name != COMPLETED);
        return Some(Change::update(pod));
    }
    let mut owner = sole_owner(state, pod).filter(|_| has_completed(pod))?.clone();
    let annotations = &mut owner.meta_mut().annotations;
    annotations.insert(COMPLETED.to_owned(), template_hash(pod)?.clone());
    Some(Change::update(owner))
}

fn has_completed(pod: &Pod) -> bool {
    let statuses = &pod.status.container_statuses;
    is_active(pod)
        && Ending::of(pod) == Some(Ending::Completed)
        && statuses.iter().all(|status| status.state.terminated.is_some())
}
