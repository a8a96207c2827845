//! Pods whose job no longer counts them: it has ended, is being deleted, or does not exist.

use skep_admission::owners::controller_of;
use skep_api::{Job, Kind, Object, ObjectKey, Pod, Resource};
use skep_state::{State, StateEvent};

use super::pods::{is_tracked, released};
use crate::{Context, Controller, Reconciled};

/// Removes the job's finalizer from such pods, which could not be deleted otherwise. Its keys are pods.
#[derive(Clone, Copy, Debug)]
pub(crate) struct JobPodController;

impl Controller for JobPodController {
    fn name(&self) -> &'static str {
        "job-pod-controller"
    }

    fn kind(&self) -> Option<Kind> {
        Some(Kind::Pod)
    }

    fn wakes(&self, state: &State, event: &StateEvent) -> Vec<ObjectKey> {
        match (event.kind, event.before.as_deref(), event.after.as_deref()) {
            (Kind::Pod, _, Some(Object::Pod(pod))) if is_left(state, pod) => vec![pod.key()],
            (Kind::Job, Some(Object::Job(before)), after) => {
                let counts_on = after.and_then(Job::from_object).is_some_and(counts);
                let pods = state.owned_by(&before.metadata.uid).filter(|_| !counts_on);
                pods.filter(|object| object.kind() == Kind::Pod)
                    .map(|pod| pod.key())
                    .collect()
            }
            _ => Vec::new(),
        }
    }

    fn all(&self, state: &State) -> Vec<ObjectKey> {
        let pods = state.list::<Pod>(None);
        pods.filter(|pod| is_left(state, pod))
            .map(Resource::key)
            .collect()
    }

    fn reconcile(&self, ctx: &Context<'_>, key: &ObjectKey) -> Reconciled {
        let pod = ctx.state.get::<Pod>(key).filter(|pod| is_left(ctx.state, pod));
        Reconciled {
            changes: pod.map(released).into_iter().collect(),
            ..Reconciled::default()
        }
    }
}

fn is_left(state: &State, pod: &Pod) -> bool {
    let job = || {
        let owner = controller_of(state, &pod.metadata)?;
        Job::from_object(owner)
    };
    is_tracked(pod) && !job().is_some_and(counts)
}

/// True while the job counts how its pods end.
fn counts(job: &Job) -> bool {
    !job.metadata.is_deleting() && job.end().is_none()
}
