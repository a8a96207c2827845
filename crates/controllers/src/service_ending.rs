//! Notes in the status of a stack's workload that its containers have ended for good, so that its health can be judged without its pods.

use skep_api::{
    Condition, Kind, Object, ObjectKey, Pod, StringMap,
    stack::{ContainerOptions, ENDED, Ending, Restart, SERVICE},
};
use skep_state::{Change, State, StateEvent};

use crate::{
    Context, Controller, Reconciled,
    pods::{is_active, number, status_change},
};

const KINDS: [Kind; 3] = [Kind::Deployment, Kind::StatefulSet, Kind::DaemonSet];

/// Sets and removes the condition [`ENDED`]. Its keys are the names of services, which their workloads have too.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ServiceEndingController;

impl Controller for ServiceEndingController {
    fn name(&self) -> &'static str {
        "service-ending-controller"
    }

    fn wakes(&self, _: &State, event: &StateEvent) -> Vec<ObjectKey> {
        let object = event.after.as_deref().or(event.before.as_deref());
        let relevant = object.filter(|_| event.kind == Kind::Pod || KINDS.contains(&event.kind));
        relevant.and_then(service_of).into_iter().collect()
    }

    fn all(&self, state: &State) -> Vec<ObjectKey> {
        let workloads = KINDS.into_iter().flat_map(|kind| state.objects(kind, None));
        workloads.filter_map(|workload| service_of(workload)).collect()
    }

    fn reconcile(&self, ctx: &Context<'_>, key: &ObjectKey) -> Reconciled {
        let workloads = KINDS.into_iter().filter_map(|kind| ctx.state.object(kind, key));
        Reconciled {
            changes: workloads.filter_map(|workload| update(ctx, workload)).collect(),
            ..Reconciled::default()
        }
    }
}

fn service_of(object: &Object) -> Option<ObjectKey> {
    let meta = object.meta();
    Some(ObjectKey::new(&meta.namespace, meta.labels.get(SERVICE)?))
}

fn update(ctx: &Context<'_>, workload: &Object) -> Option<Change> {
    let mut changed = workload.clone();
    let conditions = match &mut changed {
        Object::Deployment(deployment) => &mut deployment.status.conditions,
        Object::StatefulSet(set) => &mut set.status.conditions,
        Object::DaemonSet(set) => &mut set.status.conditions,
        _ => return None,
    };
    let before = conditions.clone();
    match ending(ctx.state, workload) {
        Some(ending) => {
            let condition = Condition {
                last_transition_time: Some(ctx.now.whole_secs()),
                ..ending.condition(workload.meta().generation)
            };
            Condition::set(conditions, condition);
        }
        None => conditions.retain(|condition| condition.r#type != ENDED),
    }
    (*conditions != before).then(|| status_change(changed))
}

/// `None` during a rollout: an old pod's end says nothing about the current template.
fn ending(state: &State, workload: &Object) -> Option<Ending> {
    let options = ContainerOptions::all(&workload.pod_template()?.0.metadata).ok()?;
    let progress = workload.progress()?;
    let may_end = options.values().any(|options| options.restart != Restart::Always);
    if !may_end || !progress.is_observed || progress.updated < progress.desired {
        return None;
    }
    let meta = workload.meta();
    let labels = StringMap::from([(SERVICE.to_owned(), meta.name.clone())]);
    let pods: Vec<&Pod> = state
        .pods_labelled(&meta.namespace, &labels)
        .filter(|pod| is_active(pod))
        .collect();
    if number(pods.len()) != progress.desired {
        return None;
    }
    let endings: Vec<Ending> = pods.iter().filter_map(|pod| Ending::of(pod)).collect();
    let failure = endings.iter().find(|ending| **ending != Ending::Completed);
    let is_settled = pods.iter().all(|pod| pod.is_ready() || Ending::of(pod).is_some());
    failure.or(endings.first().filter(|_| is_settled)).cloned()
}
