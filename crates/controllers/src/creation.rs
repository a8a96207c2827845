//! Creation and deletion of pods by the controllers that own them: admission, quotas and events.

use std::time::Duration;

use skep_api::{
    Condition, ConditionStatus, EventType, Kind, Namespace, ObjectKey, ObjectMeta, PersistentVolumeClaim,
    Pod, Resource, ResourceQuota, Time,
};
use skep_state::{Change, DeleteOptions, Entry, Refusal, State};

use crate::{Context, EventNote, Reconciled};

/// Condition of an owner that cannot create all of its pods.
pub(crate) const REPLICA_FAILURE: &str = "ReplicaFailure";

/// Retry interval for pods that could not be created, without a relevant change.
pub(crate) const RETRY_AFTER: Duration = Duration::from_secs(10);

/// The most pod names in an event.
const NAMES_PER_EVENT_MAX: usize = 5;

/// True if objects can be created in the namespace.
pub(crate) fn is_open(state: &State, namespace: &str) -> bool {
    let namespace = state.get::<Namespace>(&ObjectKey::cluster(namespace));
    namespace.is_some_and(|namespace| !namespace.metadata.is_deleting())
}

/// The pod after admission (tier, limit ranges, service account, classes, tolerations).
///
/// # Errors
/// Why it is refused, for people.
pub(crate) fn admitted(ctx: &Context<'_>, mut pod: Pod) -> Result<Pod, String> {
    let review = skep_admission::review(ctx.state).with_default_toleration(ctx.settings.default_toleration);
    match review.admit_pod(&mut pod) {
        Ok(_) => Ok(pod),
        Err(errors) => {
            let what = if skep_admission::forbids(&errors) {
                "forbidden"
            } else {
                "invalid"
            };
            let errors: Vec<String> = errors.iter().map(ToString::to_string).collect();
            Err(format!("pod is {what}: {}", errors.join("; ")))
        }
    }
}

/// The first of these pods of one namespace that its quotas allow, and why not more.
pub(crate) fn within_quota(ctx: &Context<'_>, wanted: Vec<Pod>) -> (Vec<Pod>, Option<String>) {
    let namespace = wanted.first().map(|pod| pod.metadata.namespace.as_str());
    let bounded = namespace.is_some_and(|name| ctx.state.list::<ResourceQuota>(Some(name)).next().is_some());
    if !bounded {
        return (wanted, None);
    }
    let mut trial = ctx.state.clone();
    let mut pods = Vec::new();
    for pod in wanted {
        let mut stamped = pod.clone();
        stamped.metadata.uid = format!("{}/{}", pod.metadata.namespace, pod.metadata.name);
        let entry = Entry {
            request_id: String::new(),
            sent: None,
            now: ctx.now,
            changes: vec![Change::create(stamped)],
        };
        if let Some(Err(Refusal::Forbidden { why, .. })) = trial.apply(&entry).pop() {
            return (pods, Some(format!("pod is forbidden: {why}")));
        }
        pods.push(pod);
    }
    (pods, None)
}

/// Creates pods. If there is a reason why not all could be created, it becomes an event, unless the owner's conditions have it
/// already, and the owner is reconciled again later.
pub(crate) fn create(
    ctx: &Context<'_>,
    owner: (Kind, &ObjectMeta),
    component: &str,
    conditions: &[Condition],
    (pods, failure): (Vec<Pod>, Option<&str>),
    result: &mut Reconciled,
) {
    if let Some(why) = failure {
        if !is_known_failure(conditions, why) {
            let message = format!("Error creating: {why}");
            result.events.push(EventNote::new(
                owner,
                EventType::Warning,
                component,
                "FailedCreate",
                message,
            ));
        }
        result.again_at(ctx.now, ctx.now.plus(RETRY_AFTER));
    }
    let messages = describe("Created", &Vec::from_iter(&pods)).into_iter();
    result.events.extend(
        messages
            .map(|message| EventNote::new(owner, EventType::Normal, component, "SuccessfulCreate", message)),
    );
    result.changes.extend(pods.into_iter().map(Change::create));
}

/// Deletes pods with their grace periods.
pub(crate) fn delete(
    ctx: &Context<'_>,
    owner: (Kind, &ObjectMeta),
    component: &str,
    pods: &[&Pod],
    result: &mut Reconciled,
) {
    let messages = describe("Deleted", pods).into_iter();
    result.events.extend(
        messages
            .map(|message| EventNote::new(owner, EventType::Normal, component, "SuccessfulDelete", message)),
    );
    let objects = pods
        .iter()
        .filter_map(|pod| ctx.state.object(Kind::Pod, &pod.key()));
    result
        .changes
        .extend(objects.map(|object| Change::delete(object, DeleteOptions::default())));
}

/// True if the owner's conditions already state why it cannot create pods.
fn is_known_failure(conditions: &[Condition], why: &str) -> bool {
    Condition::find(conditions, REPLICA_FAILURE).is_some_and(|known| known.message == why)
}

/// Records in an owner's conditions why it cannot create pods; `None` if it can.
pub(crate) fn note_failure(conditions: &mut Vec<Condition>, failure: Option<String>, now: Time) {
    let Some(why) = failure else {
        return conditions.retain(|condition| condition.r#type != REPLICA_FAILURE);
    };
    if !is_known_failure(conditions, &why) {
        let condition = Condition {
            last_transition_time: Some(now),
            ..Condition::new(REPLICA_FAILURE, ConditionStatus::True, "FailedCreate", why)
        };
        Condition::set(conditions, condition);
    }
}

/// The messages of the events about pods that were created or deleted: `Created pod: a` for each of a few, and one for many.
pub(crate) fn describe(done: &str, pods: &[&Pod]) -> Vec<String> {
    let names = pods.iter().map(|pod| pod.metadata.name.as_str());
    let count = pods.len();
    if count <= NAMES_PER_EVENT_MAX {
        return names.map(|name| format!("{done} pod: {name}")).collect();
    }
    let listed = Vec::from_iter(names.take(NAMES_PER_EVENT_MAX)).join(", ");
    vec![format!(
        "{done} {count} pods: {listed} and {} more",
        count - NAMES_PER_EVENT_MAX
    )]
}

/// Creates or updates a claim, if admission and quotas allow it.
///
/// # Errors
/// Why it is refused, for people.
pub(crate) fn write_claim(state: &State, claim: PersistentVolumeClaim) -> Result<Change, String> {
    let key = claim.key();
    let mut object = claim.into_object();
    let refused = |why: String| format!("claim {} is forbidden: {why}", key.name);
    skep_admission::object(state, &mut object).map_err(|errors| {
        refused(
            errors
                .iter()
                .map(ToString::to_string)
                .collect::<Vec<_>>()
                .join("; "),
        )
    })?;
    let before = state.object(Kind::PersistentVolumeClaim, &key).map(AsRef::as_ref);
    match (state.beyond_quota(&object, before), before) {
        (Some(why), _) => Err(refused(why)),
        (None, None) => Ok(Change::create(object)),
        (None, Some(_)) => Ok(Change::update(object)),
    }
}
