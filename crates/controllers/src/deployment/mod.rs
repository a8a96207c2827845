//! Deployments: rollouts from one template to the next, by Kubernetes' rules.

mod bounds;
mod conditions;
mod held;
mod history;
mod progress;
mod recreate;
mod revision;
mod rolling;
mod scaling;
mod sets;
mod status;

use skep_api::{Deployment, DeploymentStrategyType, Kind, ObjectKey, Pod, ReplicaSet, Resource};
use skep_state::{Change, State, StateEvent, Verb};

use crate::{
    Context, Controller, Reconciled,
    count::rest,
    pods::{counts_differently, fails_differently, is_active, owners_of_kind, status_change, versions},
    rollout::{self, Observed, Rollout},
};
use sets::{SetView, Sets};

pub(crate) use revision::POD_TEMPLATE_HASH;

const NAME: &str = "deployment-controller";

/// Rolls out each deployment's template and size.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DeploymentController;

impl Controller for DeploymentController {
    fn name(&self) -> &'static str {
        NAME
    }

    fn kind(&self) -> Option<Kind> {
        Some(Kind::Deployment)
    }

    fn wakes(&self, state: &State, event: &StateEvent) -> Vec<ObjectKey> {
        if let Some((before, after)) = versions::<Pod>(event) {
            if !counts_differently(before, after) && !fails_differently(before, after) {
                return Vec::new();
            }
            let sets = owners_of_kind(
                Kind::ReplicaSet,
                before.map(Resource::meta),
                after.map(Resource::meta),
            );
            let sets = sets.iter().filter_map(|key| state.get::<ReplicaSet>(key));
            return sets
                .flat_map(|set| owners_of_kind(Kind::Deployment, None, Some(&set.metadata)))
                .collect();
        }
        if let Some((before, after)) = versions::<ReplicaSet>(event) {
            let mut keys = owners_of_kind(
                Kind::Deployment,
                before.map(Resource::meta),
                after.map(Resource::meta),
            );
            keys.extend(deployments_waiting(state, event));
            return keys;
        }
        if event.kind == Kind::Deployment && event.after.is_some() {
            return vec![(*event.key).clone()];
        }
        rollout::owners_of_job(Kind::Deployment, event)
    }

    fn all(&self, state: &State) -> Vec<ObjectKey> {
        state.list::<Deployment>(None).map(Resource::key).collect()
    }

    fn reconcile(&self, ctx: &Context<'_>, key: &ObjectKey) -> Reconciled {
        let mut result = Reconciled::default();
        let Some(deployment) = ctx.state.get::<Deployment>(key) else {
            return result;
        };
        if waits_for_adoption(ctx.state, deployment) {
            return result;
        }
        let mut sets = Sets::of(ctx, deployment);
        let Some(rollout) = supervise(ctx, deployment, &sets, &mut result) else {
            return result;
        };
        let mut annotated = deployment.clone();
        let rolls = roll(ctx, &mut annotated, &rollout, &mut sets);
        sets.propose(ctx, deployment, &mut result);
        let is_annotated = annotated.metadata != deployment.metadata;
        if result.changes.is_empty() && !is_annotated {
            result.rest = rest(deployment.spec.replicas);
        }
        let status = status::of(ctx, deployment, &sets, rolls, &rollout, &mut result);
        let reported = (status != deployment.status).then(|| Deployment {
            status,
            ..deployment.clone()
        });
        if is_annotated {
            // In one transaction, the precondition of the update holds for the status too.
            let update = Change::update(annotated);
            result.changes.push(match reported {
                Some(reported) => Change::new(Verb::All(vec![update, Change::update_status(reported)])),
                None => update,
            });
        } else {
            result.changes.extend(reported.map(status_change));
        }
        result
    }
}

fn supervise<'a>(
    ctx: &Context<'a>,
    deployment: &Deployment,
    sets: &Sets<'a>,
    result: &mut Reconciled,
) -> Option<Rollout> {
    if deployment.spec.paused || deployment.metadata.is_deleting() {
        return Some(Rollout::suspended(
            ctx.state.object(Kind::Deployment, &deployment.key())?,
        ));
    }
    let seen = Observed {
        revision: &revision::name(ctx, deployment, sets),
        size: deployment.spec.replicas,
        partition: 0,
        min_ready_seconds: deployment.spec.min_ready_seconds,
        available: sets.new.as_ref().map_or(0, |new| new.counts.available),
        old: sets.old.iter().map(|view| view.counts.active).sum(),
        new_pods: &|| {
            sets.new
                .iter()
                .flat_map(SetView::pods)
                .filter(|pod| is_active(pod))
                .collect()
        },
    };
    Rollout::supervise(ctx, deployment, &seen, result)
}

/// Changes the replica sets one step towards the desired state. False if the rollout is suspended: paused, being deleted,
/// or being scaled.
fn roll<'a>(ctx: &Context<'a>, deployment: &mut Deployment, rollout: &Rollout, sets: &mut Sets<'a>) -> bool {
    if deployment.metadata.is_deleting() {
        return false;
    }
    if let Some(hold) = &rollout.hold {
        if !deployment.spec.paused {
            revision::follow_or_create(ctx, deployment, sets);
        }
        held::step(deployment, hold, sets);
        return !deployment.spec.paused;
    }
    if deployment.spec.paused {
        revision::follow(deployment, sets);
        scaling::resize(deployment, sets);
        history::trim(deployment, rollout, sets);
        return false;
    }
    if scaling::is_resized(deployment, sets) {
        revision::follow(deployment, sets);
        scaling::resize(deployment, sets);
        return false;
    }
    match deployment.spec.strategy.r#type {
        DeploymentStrategyType::RollingUpdate => {
            revision::follow_or_create(ctx, deployment, sets);
            rolling::step(deployment, sets);
        }
        DeploymentStrategyType::Recreate => recreate::step(ctx, deployment, sets),
    }
    if status::is_complete(deployment, sets) {
        history::trim(deployment, rollout, sets);
    }
    true
}

/// A new deployment first adopts the matching replica sets without an owner.
fn waits_for_adoption(state: &State, deployment: &Deployment) -> bool {
    deployment.status.observed_generation == 0
        && !deployment.metadata.is_deleting()
        && state
            .unmanaged(
                Kind::ReplicaSet,
                &deployment.metadata.namespace,
                &deployment.spec.selector,
            )
            .any(|set| !set.meta().is_deleting())
}

/// The deployments that may have been waiting to adopt the replica set of an event.
fn deployments_waiting(state: &State, event: &StateEvent) -> Vec<ObjectKey> {
    let deployments = crate::adoption::waiting_for(state, event, Kind::Deployment);
    deployments
        .filter_map(|object| Deployment::from_object(object))
        .filter(|deployment| deployment.status.observed_generation == 0)
        .map(Resource::key)
        .collect()
}
