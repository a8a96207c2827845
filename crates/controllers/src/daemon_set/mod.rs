//! Daemon sets: one pod on every node that fits, by Kubernetes' rules.
//!
//! A pod is meant for its node from the beginning, by a node affinity, and bound there by the scheduler. So a pod that waits
//! for room counts for its node, and no second one is created.

mod canary;
mod nodes;
mod pod;
mod status;
mod steps;

use skep_api::{
    Condition, ControllerRevision, DaemonSet, Kind, Node, NodeCondition, NodeConditionType, ObjectKey, Pod,
    Resource,
};
use skep_state::{State, StateEvent};

use crate::{
    Context, Controller, Reconciled, adoption,
    count::rest,
    creation::{self, REPLICA_FAILURE, admitted, is_open, within_quota},
    daemon_set::pod::Missing,
    failed_pods,
    names::fresh_names,
    pods::{owners_of_kind, status_change, versions},
    revisions::{Revisions, hash_of, revision_of},
    rollout,
};
pub(crate) use pod::pod_on;

const NAME: &str = "daemonset-controller";

/// The most pods created in one pass; the next one continues.
const PODS_PER_PASS_MAX: usize = 500;

/// Keeps the pods of each daemon set.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DaemonSetController;

impl Controller for DaemonSetController {
    fn name(&self) -> &'static str {
        NAME
    }

    fn kind(&self) -> Option<Kind> {
        Some(Kind::DaemonSet)
    }

    fn wakes(&self, state: &State, event: &StateEvent) -> Vec<ObjectKey> {
        if let Some((before, after)) = versions::<Pod>(event) {
            if !failed_pods::matters(before, after) {
                return Vec::new();
            }
            let old = before.map(Resource::meta);
            let new = after.map(Resource::meta);
            let mut keys = owners_of_kind(Kind::DaemonSet, old, new);
            keys.extend(adoption::new_owners(state, event, Kind::DaemonSet));
            return keys;
        }
        if let Some((before, after)) = versions::<ControllerRevision>(event) {
            let old = before.map(Resource::meta);
            let new = after.map(Resource::meta);
            let mut keys = owners_of_kind(Kind::DaemonSet, old, new);
            keys.extend(adoption::new_owners(state, event, Kind::DaemonSet));
            return keys;
        }
        if let Some((before, after)) = versions::<Node>(event) {
            let differs = before.map(facts) != after.map(facts);
            return if differs { self.all(state) } else { Vec::new() };
        }
        match (event.kind, &event.after) {
            (Kind::DaemonSet, Some(_)) => vec![(*event.key).clone()],
            // The obstacle may be gone.
            (Kind::ResourceQuota | Kind::LimitRange, _) => failed(state, Some(&event.key.namespace)),
            (Kind::Namespace, Some(_)) => failed(state, Some(&event.key.name)),
            (Kind::PodSecurityConfiguration, _) => failed(state, None),
            (Kind::WorkloadTier | Kind::PriorityClass, Some(_)) => failed(state, None),
            _ => rollout::owners_of_job(Kind::DaemonSet, event),
        }
    }

    fn all(&self, state: &State) -> Vec<ObjectKey> {
        state.list::<DaemonSet>(None).map(Resource::key).collect()
    }

    fn reconcile(&self, ctx: &Context<'_>, key: &ObjectKey) -> Reconciled {
        let mut result = Reconciled::default();
        let set = ctx.state.get::<DaemonSet>(key);
        let Some(set) = set.filter(|set| !set.metadata.is_deleting() && is_open(ctx.state, &key.namespace))
        else {
            return result;
        };
        if adoption::is_awaited(ctx.state, set, set.status.observed_generation) {
            return result;
        }
        let revisions = Revisions::follow(ctx, set, &set.spec.template, &mut result);
        let update = hash_of(&revisions.update);
        let sample = pod::pod(set, &revisions.update);
        let mut nodes = nodes::all(ctx.state, set, &sample.spec, update);
        let Some(rollout) = canary::supervise(ctx, set, &nodes, &revisions.update, &mut result) else {
            return result;
        };
        let stable = rollout
            .hold
            .as_ref()
            .and_then(|hold| revisions.named(&hold.stable));
        if let Some((hold, stable)) = rollout.hold.as_ref().zip(stable) {
            canary::hold(ctx, set, &mut nodes, hold, stable);
        }
        let steps = steps::next(ctx, set, &nodes, update, &mut result);
        creation::delete(
            ctx,
            (Kind::DaemonSet, &set.metadata),
            NAME,
            &steps.delete,
            &mut result,
        );
        let templates = stable.into_iter().chain([&revisions.update]);
        let failure = create(ctx, set, templates, &steps.create, &mut result);
        if result.changes.is_empty() {
            result.rest = rest(set.status.desired_number_scheduled);
        }
        let mut status = status::of(ctx, set, &nodes, update, failure, &mut result);
        status.rollout.clone_from(&rollout.status);
        status.collision_count = revisions.collision_count(status.collision_count);
        let is_used = |revision: &ControllerRevision| {
            let mut pods = nodes.iter().flat_map(|on| &on.pods);
            rollout.is_stable(&revision.metadata.name)
                || pods.any(|pod| revision_of(pod) == hash_of(revision))
        };
        revisions.trim(ctx.state, set.spec.revision_history_limit, is_used, &mut result);
        if status != set.status {
            result.changes.push(status_change(DaemonSet {
                status,
                ..set.clone()
            }));
        }
        result
    }
}

/// The fields of a node that matter to daemon sets.
fn facts(node: &Node) -> impl PartialEq + use<'_> {
    (
        &node.metadata.labels,
        &node.spec.taints,
        node.metadata.is_deleting(),
        NodeCondition::is_true(&node.status.conditions, NodeConditionType::Ready),
    )
}

/// Daemon sets that could not create all of their pods.
fn failed(state: &State, namespace: Option<&str>) -> Vec<ObjectKey> {
    let sets = state.list::<DaemonSet>(namespace);
    let failed = sets.filter(|set| Condition::is_true(&set.status.conditions, REPLICA_FAILURE));
    failed.map(Resource::key).collect()
}

/// Creates the missing pods from these revisions; returns why some could not be created.
fn create<'a>(
    ctx: &Context<'_>,
    set: &DaemonSet,
    revisions: impl Iterator<Item = &'a ControllerRevision>,
    missing: &[Missing<'_>],
    result: &mut Reconciled,
) -> Option<String> {
    let missing = &missing[..missing.len().min(PODS_PER_PASS_MAX)];
    let mut names = fresh_names(ctx.state, Kind::Pod, &set.metadata, missing.len()).into_iter();
    let mut wanted = Vec::new();
    let mut refused = None;
    for revision in revisions {
        let mut missing = missing
            .iter()
            .filter(|missing| missing.revision == hash_of(revision))
            .peekable();
        let Some(first) = missing.peek() else { continue };
        // Admission depends on whether a pod is meant for one node, not on which.
        let mut sample = pod::pod(set, revision);
        pod::pin(&mut sample.spec, first.node);
        match admitted(ctx, sample) {
            Ok(sample) => wanted.extend(
                missing
                    .zip(&mut names)
                    .map(|(missing, name)| pod::like(&sample, missing, name, ctx.now)),
            ),
            Err(why) => refused = Some(why),
        }
    }
    let (pods, beyond) = within_quota(ctx, wanted);
    let failure = refused.or(beyond);
    let created = (pods, failure.as_deref());
    creation::create(
        ctx,
        (Kind::DaemonSet, &set.metadata),
        NAME,
        &set.status.conditions,
        created,
        result,
    );
    failure
}
