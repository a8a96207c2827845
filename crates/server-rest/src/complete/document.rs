//! Complete objects as JSON values, with the fields that Kubernetes stores and skep derives.

use serde_json::{Value, json};
use skep_api::{Job, Kind, Object};

use super::Complete;

/// An object as Kubernetes' clients expect it, with the fields that skep omits.
pub fn document(object: &Object) -> Value {
    if object.kind().is_custom() {
        return with_whole_seconds(object.to_value(), object);
    }
    let mut document = json!(Complete::object(object));
    match object {
        // `kubectl rollout undo` sends `data` as a strategic merge patch.
        Object::ControllerRevision(revision) => match revision.data.stated() {
            Some(stated) => document["data"] = stated.clone(),
            None => document["data"]["spec"]["template"]["$patch"] = "replace".into(),
        },
        // `kubectl logs job/NAME` finds the pods by it.
        Object::Job(job) => {
            document["spec"]["selector"] = json!(job.selector());
            for (key, value) in added_labels(job) {
                document["spec"]["template"]["metadata"]["labels"][key] = value.into();
            }
            if job.spec.backoff_limit_per_index.is_some() && job.status.start_time.is_some() {
                document["status"]["failedIndexes"] = job.status.failed_indexes.as_str().into();
            }
        }
        Object::StatefulSet(set) => {
            for index in 0..set.spec.volume_claim_templates.len() {
                let claim = &mut document["spec"]["volumeClaimTemplates"][index];
                (claim["apiVersion"], claim["kind"]) = ("v1".into(), "PersistentVolumeClaim".into());
                claim["status"] = json!({ "phase": "Pending" });
            }
        }
        // Volume populators read only this one.
        Object::PersistentVolumeClaim(claim) if claim.spec.data_source.is_some() => {
            document["spec"]["dataSourceRef"] = document["spec"]["dataSource"].clone();
        }
        // Clients compare an event with the one that they have patched.
        Object::Event(_) => {
            if let Some(metadata) = document["metadata"].as_object_mut() {
                metadata.remove("generation");
            }
            remove(&mut document, "/series", "count", &json!(0));
        }
        Object::Namespace(_) => remove(
            &mut document,
            "/metadata",
            "deletionGracePeriodSeconds",
            &json!(0),
        ),
        _ => {}
    }
    document
}

/// The document of a custom object, in which only this time can have a fraction from the server's clock.
pub(crate) fn with_whole_seconds(mut document: Value, object: &Object) -> Value {
    if let Some(time) = object.meta().deletion_timestamp {
        document["metadata"]["deletionTimestamp"] = json!(time.whole_secs());
    }
    document
}

/// True if [`document`] differs from [`Complete`].
pub(crate) fn has_derived_fields(kind: Kind) -> bool {
    matches!(
        kind,
        Kind::ControllerRevision
            | Kind::Event
            | Kind::Job
            | Kind::Namespace
            | Kind::PersistentVolumeClaim
            | Kind::StatefulSet
    )
}

/// Removes from a client's document the additions of [`document`] that admission would refuse, or take for a change of
/// an immutable field. `live` is `None` for a new object.
pub fn remove_additions(live: Option<&Object>, document: &mut Value) {
    match live {
        Some(Object::Job(job)) if !job.spec.has_manual_selector() => {
            remove(document, "/spec", "selector", &json!(job.selector()));
            for (key, value) in added_labels(job) {
                remove(document, "/spec/template/metadata/labels", &key, &value.into());
            }
        }
        Some(live @ Object::PersistentVolumeClaim(claim))
            if claim.spec.data_source_ref.is_none() && !document["spec"]["dataSource"].is_null() =>
        {
            remove(
                document,
                "/spec",
                "dataSourceRef",
                &self::document(live)["spec"]["dataSource"],
            );
        }
        Some(Object::Pod(_)) => {
            for list in [
                "containerStatuses",
                "ephemeralContainerStatuses",
                "initContainerStatuses",
            ] {
                let statuses = document
                    .pointer_mut(&format!("/status/{list}"))
                    .and_then(Value::as_array_mut);
                for status in statuses.into_iter().flatten() {
                    remove(status, "", "resources", &json!({}));
                }
            }
        }
        Some(live @ Object::ControllerRevision(revision))
            if document["data"] == self::document(live)["data"] =>
        {
            document["data"] = json!(revision.data);
        }
        _ => {}
    }
}

/// The labels of a job's pods that Kubernetes writes into its template.
fn added_labels(job: &Job) -> impl Iterator<Item = (String, String)> {
    let stated = &job.spec.template.metadata.labels;
    job.generated_labels()
        .filter(move |(key, _)| !job.spec.has_manual_selector() && !stated.contains_key(key))
}

fn remove(document: &mut Value, parent: &str, name: &str, added: &Value) {
    if let Some(Value::Object(fields)) = document.pointer_mut(parent)
        && fields.get(name) == Some(added)
    {
        fields.remove(name);
    }
}
