//! Stateful sets: pods with stable names, created, updated and deleted in the order of their numbers.
//!
//! A name is never given twice: pods are named after their number, and a pod of the same name can only be created once the
//! old one is gone, which its node's agent reports. What happens on a lost node is up to people.

mod claims;
mod identity;
mod members;
mod status;
mod steps;
mod target;

use skep_api::{
    Condition, ControllerRevision, Kind, ObjectKey, Pod, Resource, RollingUpdateStatefulSetStrategy,
    StatefulSet, StatefulSetUpdateStrategyType,
};
use skep_state::{State, StateEvent};

use crate::{
    Context, Controller, Reconciled, adoption,
    creation::{self, REPLICA_FAILURE, admitted, is_open, within_quota},
    failed_pods,
    pods::{owners_of_kind, status_change, versions},
    revisions::{Revisions, revision_of},
    rollout,
};
use members::Members;
use target::Target;

pub(crate) use members::ordinal;

const NAME: &str = "statefulset-controller";

/// Keeps the pods of each stateful set.
#[derive(Clone, Copy, Debug)]
pub(crate) struct StatefulSetController;

impl Controller for StatefulSetController {
    fn name(&self) -> &'static str {
        NAME
    }

    fn kind(&self) -> Option<Kind> {
        Some(Kind::StatefulSet)
    }

    fn wakes(&self, state: &State, event: &StateEvent) -> Vec<ObjectKey> {
        if let Some((before, after)) = versions::<Pod>(event) {
            if !failed_pods::matters(before, after) {
                return Vec::new();
            }
            let old = before.map(Resource::meta);
            let new = after.map(Resource::meta);
            let mut keys = owners_of_kind(Kind::StatefulSet, old, new);
            keys.extend(adoption::new_owners(state, event, Kind::StatefulSet));
            // A pod that had the name of one of the set's.
            let namesake = event.key.name.rsplit_once('-').filter(|_| after.is_none());
            let namesake = namesake.map(|(set, _)| ObjectKey::new(&event.key.namespace, set));
            keys.extend(namesake.filter(|key| state.get::<StatefulSet>(key).is_some()));
            return keys;
        }
        if let Some((before, after)) = versions::<ControllerRevision>(event) {
            let old = before.map(Resource::meta);
            let new = after.map(Resource::meta);
            let mut keys = owners_of_kind(Kind::StatefulSet, old, new);
            keys.extend(adoption::new_owners(state, event, Kind::StatefulSet));
            return keys;
        }
        match (event.kind, &event.after) {
            (Kind::StatefulSet, Some(_)) => vec![(*event.key).clone()],
            (Kind::PersistentVolumeClaim, _) => claims::sets_of(state, &event.key),
            // The obstacle may be gone.
            (Kind::ResourceQuota | Kind::LimitRange, _) => failed(state, Some(&event.key.namespace)),
            (Kind::Namespace, Some(_)) => failed(state, Some(&event.key.name)),
            (Kind::PodSecurityConfiguration, _) => failed(state, None),
            (Kind::StorageClass | Kind::WorkloadTier | Kind::PriorityClass, Some(_)) => failed(state, None),
            _ => rollout::owners_of_job(Kind::StatefulSet, event),
        }
    }

    fn all(&self, state: &State) -> Vec<ObjectKey> {
        state.list::<StatefulSet>(None).map(Resource::key).collect()
    }

    fn reconcile(&self, ctx: &Context<'_>, key: &ObjectKey) -> Reconciled {
        let mut result = Reconciled::default();
        let set = ctx.state.get::<StatefulSet>(key);
        let Some(set) = set.filter(|set| !set.metadata.is_deleting() && is_open(ctx.state, &key.namespace))
        else {
            return result;
        };
        if adoption::is_awaited(ctx.state, set, set.status.observed_generation) {
            return result;
        }
        let restored = with_restored_revision(set);
        let set = restored.as_ref().unwrap_or(set);
        let revisions = Revisions::follow(ctx, set, &set.spec.template, &mut result);
        let members = Members::of(ctx.state, set);
        let update = &revisions.update.metadata.name;
        let Some(rollout) = target::supervise(ctx, set, &members, update, &mut result) else {
            return result;
        };
        let target = Target::of(set, &revisions, &rollout);
        let steps = steps::next(ctx, set, &members, &target, &mut result);
        let refused = claims::update(ctx.state, set, &members, &mut result);
        let pods = members.wanted.values().copied();
        let refused = claims::create(ctx.state, set, pods, &mut result).or(refused);
        creation::delete(
            ctx,
            (Kind::StatefulSet, &set.metadata),
            NAME,
            &steps.delete,
            &mut result,
        );
        let failure = create(ctx, set, &target, &steps.create, &mut result)
            .or(refused)
            .or(steps.refusal);
        let mut status = status::of(ctx, set, &members, &revisions, failure, &mut result);
        status.rollout.clone_from(&rollout.status);
        let is_used = |revision: &ControllerRevision| {
            let name = &revision.metadata.name;
            *name == status.current_revision
                || rollout.is_stable(name)
                || members.pods().any(|pod| revision_of(pod) == name)
        };
        revisions.trim(ctx.state, set.spec.revision_history_limit, is_used, &mut result);
        if status != set.status {
            result.changes.push(status_change(StatefulSet {
                status,
                ..set.clone()
            }));
        }
        result
    }
}

/// A restore creates the set without its status, which alone says what the pods below its partition run.
fn with_restored_revision(set: &StatefulSet) -> Option<StatefulSet> {
    let saved = set
        .metadata
        .annotations
        .get(skep_api::BackupSchedule::CURRENT_REVISION);
    let saved = saved.filter(|_| set.status.current_revision.is_empty())?;
    let mut set = set.clone();
    set.status.current_revision.clone_from(saved);
    Some(set)
}

/// The limits of a rolling update; `None` if pods are only replaced by hand.
fn rolling(set: &StatefulSet) -> Option<RollingUpdateStatefulSetStrategy> {
    let strategy = &set.spec.update_strategy;
    let rolls = strategy.r#type == StatefulSetUpdateStrategyType::RollingUpdate;
    rolls.then(|| strategy.rolling_update.clone().unwrap_or_default())
}

/// Stateful sets that could not create all of their pods.
fn failed(state: &State, namespace: Option<&str>) -> Vec<ObjectKey> {
    let sets = state.list::<StatefulSet>(namespace);
    let failed = sets.filter(|set| Condition::is_true(&set.status.conditions, REPLICA_FAILURE));
    failed.map(Resource::key).collect()
}

/// Creates the pods with these numbers; returns why some could not be created.
fn create(
    ctx: &Context<'_>,
    set: &StatefulSet,
    target: &Target<'_>,
    missing: &[(i32, Option<&Pod>)],
    result: &mut Reconciled,
) -> Option<String> {
    let mut wanted = Vec::new();
    let mut failure = None;
    for (ordinal, failed) in missing {
        let mut pod = identity::pod(set, target.revision(*ordinal), *ordinal);
        failure = identity::check(set, &pod).err();
        if failure.is_some() {
            break;
        }
        if let Some(failed) = failed {
            failed_pods::count(&mut pod, failed, ctx.now);
        } else if ctx.state.get::<Pod>(&pod.key()).is_some() {
            failure = Some(format!(
                "pod {} exists already and does not belong to the set: delete it",
                pod.metadata.name
            ));
            break;
        }
        match admitted(ctx, pod) {
            Ok(pod) => wanted.push(pod),
            Err(why) => {
                failure = Some(why);
                break;
            }
        }
    }
    let (pods, beyond) = within_quota(ctx, wanted);
    let failure = claims::create(ctx.state, set, pods.iter(), result)
        .or(beyond)
        .or(failure);
    let created = (pods, failure.as_deref());
    creation::create(
        ctx,
        (Kind::StatefulSet, &set.metadata),
        NAME,
        &set.status.conditions,
        created,
        result,
    );
    failure
}
