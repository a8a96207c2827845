//! Blue/green: which of a deployment's pods get the traffic of Services.
//!
//! Services are never edited. Pods of the other revisions are endpoints that are not ready, so one write of the deployment's
//! status moves all of its Services, and nothing is left to undo afterwards.

use std::collections::BTreeMap;

use skep_admission::owners::controller_of;
use skep_api::{
    Kind, Object, ObjectKey, Pod, ReplicaSet, Service,
    rollout::{Policy, RolloutPhase, RolloutStatus, Step, Strategy},
};
use skep_state::{State, StateEvent};

use super::spec;
use crate::pods::dependents;

/// Finds the pods that a rollout keeps out of a Service.
pub(crate) struct Traffic<'a> {
    state: &'a State,
    service: &'a Service,
    /// Cached answers by the uid of the pods' owner.
    standby: BTreeMap<&'a str, bool>,
}

impl<'a> Traffic<'a> {
    pub(crate) fn of(state: &'a State, service: &'a Service) -> Self {
        Self {
            state,
            service,
            standby: BTreeMap::new(),
        }
    }

    /// True if the Service leads to another revision of the pod's deployment.
    pub(crate) fn is_standby(&mut self, pod: &'a Pod) -> bool {
        pod.metadata.controller().is_some_and(|set| {
            let is_standby =
                || served(self.state, self.service, &set.uid).is_some_and(|served| served != set.name);
            *self.standby.entry(&set.uid).or_insert_with(is_standby)
        })
    }
}

/// The only revision that the Service leads to, of the deployment that owns the replica set.
fn served<'a>(state: &'a State, service: &Service, set_uid: &str) -> Option<&'a str> {
    let set = state
        .by_uid(set_uid)
        .filter(|set| set.kind() == Kind::ReplicaSet)?;
    let (serving, new, preview) = routes(controller_of(state, set.meta())?)?;
    Some(if preview.as_ref() == Some(&service.metadata.name) {
        new
    } else {
        serving
    })
}

/// The serving revision, the new one and its preview Service; `None` if all pods serve.
fn routes(deployment: &Object) -> Option<(&str, &str, Option<String>)> {
    let status = deployment
        .rollout()
        .filter(|status| !status.serving_revision.is_empty())?;
    let preview = match Policy::of(deployment).strategy {
        Strategy::BlueGreen { preview_service } => preview_service,
        Strategy::Plain | Strategy::Canary => None,
    };
    Some((&status.serving_revision, &status.revision, preview))
}

/// The Services whose traffic this event of a deployment moves.
pub(crate) fn switched(state: &State, event: &StateEvent) -> Vec<ObjectKey> {
    let before = event.before.as_deref();
    let after = event.after.as_deref();
    let Some(deployment) = before.filter(|_| before.and_then(routes) != after.and_then(routes)) else {
        return Vec::new();
    };
    let sets = dependents::<ReplicaSet>(state, &deployment.meta().uid);
    let services = sets.flat_map(|set| {
        state.selecting(
            Kind::Service,
            &set.metadata.namespace,
            &set.spec.template.metadata.labels,
        )
    });
    services.map(|service| service.key()).collect()
}

/// The revision that is to serve alone; empty for all. `available` counts pods of the current template.
pub(super) fn serving(
    state: &State,
    workload: &Object,
    policy: &Policy,
    status: &RolloutStatus,
    available: i32,
) -> String {
    if !policy.is_blue_green() || status.phase == RolloutPhase::Complete || status.stable_revision.is_empty()
    {
        return String::new();
    }
    let mut ahead = policy.steps.iter().skip(status.step.into());
    let (revision, has_pods) = if status.is_leaving_stable() && ahead.any(|step| *step == Step::Switch) {
        (
            &status.stable_revision,
            has_ready_pods(state, workload, &status.stable_revision),
        )
    } else {
        (&status.revision, available > 0)
    };
    // Traffic never moves to a revision without pods.
    if has_pods {
        revision
    } else {
        &status.serving_revision
    }
    .clone()
}

/// True if the revision that is rolled out has the traffic already, and pods to serve it.
pub(super) fn has_switched(state: &State, workload: &Object, status: &RolloutStatus) -> bool {
    status.is_leaving_stable()
        && status.serving_revision == status.revision
        && has_ready_pods(state, workload, &status.revision)
}

fn has_ready_pods(state: &State, workload: &Object, revision: &str) -> bool {
    let set = spec::revision(state, workload, revision);
    let mut groups = set
        .into_iter()
        .flat_map(|set| state.pods_managed_by(&set.meta().uid));
    groups.any(|group| group.counts.ready > 0)
}
