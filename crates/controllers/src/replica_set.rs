//! ReplicaSets and ReplicationControllers: creates and deletes pods to match the number of replicas.

use std::{cmp::Reverse, collections::BTreeMap};

use skep_api::{
    Condition, Kind, LabelSelector, ObjectKey, ObjectMeta, OwnerReference, Pod, PodPhase, ReplicaSet,
    ReplicaSetStatus, Resource, StringMap, Time,
};
use skep_state::{PodCounts, State, StateEvent};

use crate::{
    Context, Controller, Reconciled, Replicated,
    allowance::Allowance,
    count::{Count, at_a_glance, rest, terminating},
    creation::{self, REPLICA_FAILURE, admitted, is_open, note_failure, within_quota},
    names::fresh_names,
    pods::{
        counts_differently, dependents, is_active, is_replaced, owners_of_kind, replaced_until, replicas,
        status_change, versions,
    },
};

/// The most pods deleted in one pass; the next one continues.
const PODS_PER_PASS_MAX: usize = 500;

const DELETION_COST: &str = "controller.kubernetes.io/pod-deletion-cost";

/// Keeps the number of pods of each owner of one of [`Replicated::KINDS`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct ReplicaSetController(pub(crate) Kind);

impl Controller for ReplicaSetController {
    fn name(&self) -> &'static str {
        name(self.0)
    }

    fn kind(&self) -> Option<Kind> {
        Some(self.0)
    }

    fn wakes(&self, state: &State, event: &StateEvent) -> Vec<ObjectKey> {
        if let Some((before, after)) = versions::<Pod>(event) {
            if !counts_differently(before, after) {
                return Vec::new();
            }
            let old = before.map(Resource::meta);
            let new = after.map(Resource::meta);
            let mut keys = owners_of_kind(self.0, old, new);
            keys.extend(sets_waiting(state, event, self.0));
            return keys;
        }
        match (event.kind, &event.after) {
            (kind, Some(_)) if kind == self.0 => vec![(*event.key).clone()],
            // The obstacle may be gone.
            (Kind::ResourceQuota | Kind::LimitRange, _) => failed(state, self.0, Some(&event.key.namespace)),
            (Kind::Namespace, Some(_)) => failed(state, self.0, Some(&event.key.name)),
            (Kind::PodSecurityConfiguration, _) => failed(state, self.0, None),
            (Kind::WorkloadTier | Kind::PriorityClass, Some(_)) => failed(state, self.0, None),
            _ => Vec::new(),
        }
    }

    fn all(&self, state: &State) -> Vec<ObjectKey> {
        state.objects(self.0, None).map(|object| object.key()).collect()
    }

    fn reconcile(&self, ctx: &Context<'_>, key: &ObjectKey) -> Reconciled {
        let mut result = Reconciled::default();
        let Some(set) = &ctx
            .state
            .object(self.0, key)
            .and_then(|object| Replicated::of(object))
        else {
            return result;
        };
        let resizes = !set.metadata.is_deleting() && !waits_for_adoption(ctx.state, set);
        let selected = |labels: &StringMap| set.spec.selector.matches(labels);
        let glance = at_a_glance(ctx.state, set, set.spec.min_ready_seconds, ctx.now, selected);
        let mut failure = None;
        let count = match glance.filter(|count| !resizes || count.active <= set.spec.replicas) {
            Some(count) => {
                let missing = usize::try_from(set.spec.replicas - count.active).unwrap_or(0);
                if resizes && missing > 0 {
                    failure = create(ctx, set, missing, &mut result);
                }
                count
            }
            None => examine_each(ctx, set, resizes, &mut failure, &mut result),
        };
        if result.changes.is_empty() {
            result.rest = rest(set.spec.replicas);
        }
        let mut status = status(set, count);
        if self.0 == Kind::ReplicaSet {
            status.terminating_replicas = terminating(ctx.state, [&**set]);
        }
        note_failure(&mut status.conditions, failure, ctx.now);
        if status != set.status {
            result.changes.push(status_change(set.with_status(status)));
        }
        result
    }
}

fn name(kind: Kind) -> &'static str {
    match kind {
        Kind::ReplicationController => "replication-controller",
        _ => "replicaset-controller",
    }
}

/// Counts the pods one by one, and creates or deletes some if the number is wrong.
fn examine_each(
    ctx: &Context<'_>,
    set: &Replicated<'_>,
    resizes: bool,
    failure: &mut Option<String>,
    result: &mut Reconciled,
) -> Count {
    let pods: Vec<&Pod> = dependents::<Pod>(ctx.state, &set.metadata.uid)
        .filter(|pod| is_active(pod) && set.spec.selector.matches(&pod.metadata.labels))
        .collect();
    let (leaving, staying): (Vec<&Pod>, Vec<&Pod>) =
        pods.iter().copied().partition(|pod| is_replaced(pod, ctx.now));
    let wanted = usize::try_from(set.spec.replicas).unwrap_or(0);
    if resizes && staying.len() < wanted {
        *failure = create(ctx, set, wanted - staying.len(), result);
    } else if resizes && staying.len() > wanted {
        // Pods marked for replacement go first, as their replacements are no longer needed.
        let surplus = pods.len() - wanted;
        let first = ranked(ctx, set, &leaving).into_iter();
        let then = ranked(ctx, set, &staying).into_iter();
        let going: Vec<&Pod> = first.chain(then).take(surplus.min(PODS_PER_PASS_MAX)).collect();
        let kind = set.object.kind();
        creation::delete(ctx, (kind, &set.metadata), name(kind), &going, result);
    }
    for pod in &leaving {
        result.again_at(ctx.now, replaced_until(pod).unwrap_or(ctx.now));
    }
    let available_at = |pod: &&Pod| pod.available_at(set.spec.min_ready_seconds);
    for time in pods
        .iter()
        .filter_map(available_at)
        .filter(|time| *time > ctx.now)
    {
        result.again_at(ctx.now, time);
    }
    counted(set, &pods, ctx.now)
}

/// Replica sets that could not create all of their pods.
fn failed(state: &State, kind: Kind, namespace: Option<&str>) -> Vec<ObjectKey> {
    let sets = state
        .objects(kind, namespace)
        .filter_map(|object| Replicated::of(object));
    let failed = sets.filter(|set| Condition::is_true(&set.status.conditions, REPLICA_FAILURE));
    failed.map(|set| set.key()).collect()
}

/// A new replica set first adopts the matching pods without an owner.
fn waits_for_adoption(state: &State, set: &ReplicaSet) -> bool {
    set.status.observed_generation == 0
        && state
            .unmanaged(Kind::Pod, &set.metadata.namespace, &set.spec.selector)
            .filter_map(|object| Pod::from_object(object))
            .any(is_active)
}

/// The replica sets that may have been waiting to adopt the pod of an event.
fn sets_waiting(state: &State, event: &StateEvent, kind: Kind) -> Vec<ObjectKey> {
    let sets = crate::adoption::waiting_for(state, event, kind);
    sets.filter_map(|object| Replicated::of(object))
        .filter(|set| set.status.observed_generation == 0)
        .map(|set| set.key())
        .collect()
}

/// Creates missing pods; returns why some could not be created.
fn create(
    ctx: &Context<'_>,
    set: &Replicated<'_>,
    missing: usize,
    result: &mut Reconciled,
) -> Option<String> {
    if !is_open(ctx.state, &set.metadata.namespace) {
        return None;
    }
    let mut existing = PodCounts::default();
    for group in ctx.state.pods_managed_by(&set.metadata.uid) {
        existing += group.counts;
    }
    let allowance = Allowance::of(ctx, &set.spec, existing, missing);
    let names = fresh_names(ctx.state, Kind::Pod, &set.metadata, allowance.pods);
    let named = |pod: &Pod, name: String| {
        let mut pod = pod.clone();
        pod.metadata.name = name;
        pod
    };
    let (pods, failure) = match admitted(ctx, new_pod(set)) {
        Ok(pod) => within_quota(ctx, names.into_iter().map(|name| named(&pod, name)).collect()),
        Err(why) => (Vec::new(), Some(why)),
    };
    let failure = failure.or(allowance.refusal);
    let created = (pods, failure.as_deref());
    let kind = set.object.kind();
    creation::create(
        ctx,
        (kind, &set.metadata),
        name(kind),
        &set.status.conditions,
        created,
        result,
    );
    failure
}

/// A pod of the set, without a name.
fn new_pod(set: &Replicated<'_>) -> Pod {
    let template = &set.spec.template;
    let metadata = ObjectMeta {
        generate_name: format!("{}-", set.metadata.name),
        namespace: set.metadata.namespace.clone(),
        labels: template.metadata.labels.clone(),
        annotations: template.metadata.annotations.clone(),
        finalizers: template.metadata.finalizers.clone(),
        owner_references: vec![OwnerReference::controller_of(set.object.kind(), &set.metadata)],
        ..ObjectMeta::default()
    };
    Pod {
        metadata,
        spec: template.spec.clone(),
        ..Pod::default()
    }
}

/// The pods, ordered so that the ones to delete first come first.
fn ranked<'a>(ctx: &Context<'_>, set: &ReplicaSet, pods: &[&'a Pod]) -> Vec<&'a Pod> {
    let doubled = related_pods_by_node(ctx.state, set);
    let mut ranked = pods.to_vec();
    ranked.sort_by_cached_key(|pod| rank(pod, doubled.get(&pod.spec.node_name).copied().unwrap_or(0)));
    ranked
}

/// The number of active pods on each node, of this set and the others of the same owner.
fn related_pods_by_node(state: &State, set: &ReplicaSet) -> BTreeMap<String, usize> {
    let siblings: Vec<&ReplicaSet> = match set.metadata.controller() {
        Some(owner) => dependents::<ReplicaSet>(state, &owner.uid)
            .filter(|other| other.metadata.uid != set.metadata.uid)
            .chain([set])
            .collect(),
        None => vec![set],
    };
    let mut by_node = BTreeMap::new();
    for sibling in siblings {
        for pod in dependents::<Pod>(state, &sibling.metadata.uid).filter(|pod| is_active(pod)) {
            *by_node.entry(pod.spec.node_name.clone()).or_insert(0) += 1;
        }
    }
    by_node
}

/// The order of deletion, as in Kubernetes: unbound before bound, pending before running, unready before ready, cheap
/// before expensive, crowded nodes first, then recently ready, often restarted, and young pods.
fn rank(pod: &Pod, doubled: usize) -> impl Ord + use<> {
    let phase = match pod.status.phase {
        PodPhase::Pending => 0,
        PodPhase::Unknown => 1,
        _ => 2,
    };
    let cost = pod
        .metadata
        .annotations
        .get(DELETION_COST)
        .and_then(|cost| cost.parse::<i32>().ok());
    let restarts = pod
        .status
        .container_statuses
        .iter()
        .map(|status| status.restart_count)
        .max();
    (
        (!pod.spec.node_name.is_empty(), phase, pod.is_ready()),
        cost.unwrap_or(0),
        Reverse(doubled),
        Reverse(pod.available_at(0)),
        Reverse(restarts.unwrap_or(0)),
        Reverse(pod.metadata.creation_timestamp),
        pod.metadata.name.clone(),
    )
}

fn counted(set: &ReplicaSet, pods: &[&Pod], now: Time) -> Count {
    let count = |holds: &dyn Fn(&Pod) -> bool| replicas(set, pods, now, holds);
    let template = LabelSelector {
        match_labels: set.spec.template.metadata.labels.clone(),
        ..LabelSelector::default()
    };
    Count {
        active: count(&|_| true),
        labelled: count(&|pod| template.matches(&pod.metadata.labels)),
        ready: count(&Pod::is_ready),
        available: count(&|pod| pod.is_available(set.spec.min_ready_seconds, now)),
    }
}

fn status(set: &ReplicaSet, count: Count) -> ReplicaSetStatus {
    ReplicaSetStatus {
        replicas: count.active,
        fully_labeled_replicas: count.labelled,
        ready_replicas: count.ready,
        available_replicas: count.available,
        observed_generation: set.metadata.generation,
        conditions: Vec::<Condition>::clone(&set.status.conditions),
        terminating_replicas: None,
    }
}
