//! Helpers for controllers that deal with pods.

pub(crate) use skep_admission::owners::is_active;
use skep_admission::owners::may_own;
use skep_api::{
    Condition, ConditionStatus, Kind, LabelSelector, Object, ObjectKey, ObjectMeta, Pod, PodTemplateSpec,
    ReplicaSet, Resource, Time, rollout, well_known,
};
use skep_state::{Change, Precondition, State, StateEvent};

/// A count as statuses hold it.
pub(crate) fn number(count: usize) -> i32 {
    i32::try_from(count).unwrap_or(i32::MAX)
}

/// The sum of counts that users may have chosen; saturates.
pub(crate) fn total(counts: impl Iterator<Item = i32>) -> i32 {
    counts.fold(0, i32::saturating_add)
}

/// Until when the pod is marked for replacement.
pub(crate) fn replaced_until(pod: &Pod) -> Option<Time> {
    let until = pod.metadata.annotations.get(well_known::REPLACED_UNTIL);
    until.and_then(|until| until.parse().ok())
}

/// True for a pod that is marked for replacement: its replacement starts before it is deleted.
pub(crate) fn is_replaced(pod: &Pod, now: Time) -> bool {
    replaced_until(pod).is_some_and(|until| now < until)
}

/// The number of replicas. A pod and its replacement count as one, so that there are never more than wanted.
pub(crate) fn replicas(set: &ReplicaSet, pods: &[&Pod], now: Time, holds: &dyn Fn(&Pod) -> bool) -> i32 {
    let count = pods.iter().filter(|pod| holds(pod)).count();
    let count = i32::try_from(count).unwrap_or(i32::MAX);
    if pods.iter().any(|pod| is_replaced(pod, now)) {
        count.min(set.spec.replicas.max(0))
    } else {
        count
    }
}

/// True if the owner with this uid manages the object.
pub(crate) fn controlled_by(meta: &ObjectMeta, uid: &str) -> bool {
    meta.controller().is_some_and(|owner| owner.uid == uid)
}

/// The objects of a type that the owner with this uid manages.
pub(crate) fn dependents<'a, K: Resource>(state: &'a State, uid: &'a str) -> impl Iterator<Item = &'a K> {
    let owner = state.by_uid(uid).map(|owner| owner.meta());
    state
        .owned_by(uid)
        .filter_map(|object| K::from_object(object))
        .filter(move |object| controlled_by(object.meta(), uid))
        .filter(move |object| owner.is_none_or(|owner| may_own(owner, object.meta())))
}

/// The pods of an owner but for those that are about to be released. These may have lost the label of their revision too,
/// and must not be taken for outdated.
pub(crate) fn selected_pods<'a>(
    state: &'a State,
    uid: &'a str,
    selector: &'a LabelSelector,
) -> impl Iterator<Item = &'a Pod> {
    dependents::<Pod>(state, uid)
        .filter(|pod| pod.metadata.is_deleting() || selector.matches(&pod.metadata.labels))
}

/// The object before and after an event, if it is of this type.
pub(crate) fn versions<K: Resource>(event: &StateEvent) -> Option<(Option<&K>, Option<&K>)> {
    if event.kind != K::KIND {
        return None;
    }
    Some((
        event.before.as_deref().and_then(K::from_object),
        event.after.as_deref().and_then(K::from_object),
    ))
}

/// True if the change matters to controllers that count pods.
pub(crate) fn counts_differently(before: Option<&Pod>, after: Option<&Pod>) -> bool {
    let (Some(before), Some(after)) = (before, after) else {
        return true;
    };
    let facts = |pod: &Pod| (pod.status.phase, pod.metadata.is_deleting(), pod.available_at(0));
    facts(before) != facts(after)
        || replaced_until(before) != replaced_until(after)
        || before.metadata.labels != after.metadata.labels
        || before.metadata.owner_references != after.metadata.owner_references
}

/// True if the change matters to a rollout that watches for failed pods.
pub(crate) fn fails_differently(before: Option<&Pod>, after: Option<&Pod>) -> bool {
    let failure = |pod: &Pod| rollout::has_failed(pod).then(|| rollout::problem(pod));
    before.and_then(failure) != after.and_then(failure)
}

/// The names of the managing owners of this kind before and after an event.
pub(crate) fn owners_of_kind(
    kind: Kind,
    before: Option<&ObjectMeta>,
    after: Option<&ObjectMeta>,
) -> Vec<ObjectKey> {
    let metas = [before, after].into_iter().flatten();
    let mut keys: Vec<_> = metas
        .filter_map(|meta| Some((meta, meta.controller()?)))
        .filter(|(_, owner)| owner.kind == kind.as_str())
        .map(|(meta, owner)| ObjectKey::new(&meta.namespace, &owner.name))
        .collect();
    keys.dedup();
    keys
}

/// True if the templates make the same pods, apart from the label with their hash.
pub(crate) fn same_template(one: &PodTemplateSpec, other: &PodTemplateSpec) -> bool {
    let unmarked = |template: &PodTemplateSpec| {
        let mut metadata = template.metadata.clone();
        metadata.labels.remove(crate::deployment::POD_TEMPLATE_HASH);
        metadata
    };
    unmarked(one) == unmarked(other) && one.has_equivalent_spec(other)
}

/// Records that the pod is about to be deleted because of its node, not by itself: a job's failure policy can tell the two
/// apart. If the pod's agent has just written the status, the condition is omitted: the agent's report matters more.
pub(crate) fn disrupted(pod: &Pod, reason: &str, message: String, now: Time) -> Change {
    let mut marked = pod.clone();
    let condition = Condition {
        last_transition_time: Some(now.whole_secs()),
        ..Condition::new("DisruptionTarget", ConditionStatus::True, reason, message)
    };
    Condition::set(&mut marked.status.conditions, condition);
    status_change(marked)
}

/// Replaces the status, unless the object has changed: a delayed write must undo neither a later leader's nor a condition that
/// another program has just added.
pub fn status_change(object: impl Into<Object>) -> Change {
    let object = object.into();
    Change {
        only_if: Precondition::of(&object),
        ..Change::update_status(object)
    }
}
