//! Creates objects.

use skep_api::{Job, Namespace, Object, ObjectKey, Time, format::COUNTERPARTS_SINCE};

use super::{Step, bind::copy_topology, invalid};
use crate::{Precondition, Refusal, State};

pub(crate) fn create(
    state: &State,
    mut object: Object,
    only_if: &Precondition,
    now: Time,
) -> Result<Step, Refusal> {
    let kind = object.kind();
    let key = object.key();
    well_named(&object)?;
    if kind.namespaced() {
        open_namespace(state, &key.namespace)?;
    }
    if state.object(kind, &key).is_some() {
        return Err(Refusal::AlreadyExists { kind, key });
    }
    if *only_if != Precondition::default() {
        return Err(Refusal::Conflict {
            kind,
            key,
            why: "it does not exist".to_owned(),
        });
    }
    if state.by_uid(&object.meta().uid).is_some() {
        return Err(invalid(kind, &key, "metadata.uid: belongs to another object"));
    }
    if let Object::Job(job) = &mut object
        && state.format() >= 8
    {
        inherit_labels(job);
    }
    if let Object::Pod(pod) = &mut object {
        copy_topology(state, pod);
    }
    // Only a restore states one: an operator compares it with the status that comes back.
    let is_kept = kind.is_custom() && state.format() >= COUNTERPARTS_SINCE;
    let meta = object.meta_mut();
    meta.generation = if is_kept { meta.generation.max(1) } else { 1 };
    meta.creation_timestamp.get_or_insert(now);
    meta.deletion_timestamp = None;
    meta.deletion_grace_period_seconds = None;
    Ok(Step::Put(object))
}

/// A job without labels gets those of its pods. They include its uid, which admission does not know yet.
fn inherit_labels(job: &mut Job) {
    if job.metadata.labels.is_empty() {
        let mut labels = job.spec.template.metadata.labels.clone();
        labels.extend(job.generated_labels().filter(|_| !job.spec.has_manual_selector()));
        job.metadata.labels = labels;
    }
}

fn well_named(object: &Object) -> Result<(), Refusal> {
    let kind = object.kind();
    let key = object.key();
    let meta = object.meta();
    let why = if meta.name.is_empty() {
        "metadata.name: is missing"
    } else if [&key.namespace, &key.name]
        .into_iter()
        .any(|text| text.contains(char::is_control))
    {
        "metadata.name: has control characters"
    } else if meta.uid.is_empty() {
        "metadata.uid: is missing"
    } else if kind.namespaced() && meta.namespace.is_empty() {
        "metadata.namespace: is missing"
    } else if !kind.namespaced() && !meta.namespace.is_empty() {
        "metadata.namespace: must be empty, the kind belongs to the cluster as a whole"
    } else {
        return Ok(());
    };
    Err(invalid(kind, &key, why))
}

fn open_namespace(state: &State, namespace: &str) -> Result<(), Refusal> {
    match state.get::<Namespace>(&ObjectKey::cluster(namespace)) {
        None => Err(Refusal::namespace_missing(namespace)),
        Some(found) if found.metadata.is_deleting() => Err(Refusal::namespace_terminating(namespace)),
        Some(_) => Ok(()),
    }
}
