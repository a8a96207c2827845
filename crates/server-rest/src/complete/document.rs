//! Complete objects as JSON values, with the fields that Kubernetes stores and skep derives.

use serde_json::{Value, json};
use skep_api::{Job, Kind, Object};

use super::Complete;

/// An object as Kubernetes' clients expect it, with the fields that skep omits.
pub fn document(object: &Object) -> Value {
    if object.kind().is_custom() {
        return object.to_value();
    }
    let mut document = json!(Complete::object(object));
    match object {
        // `kubectl rollout undo` sends `data` as a strategic merge patch.
        Object::ControllerRevision(revision) => match revision.data.stated() {
            Some(stated) => document["data"] = stated.clone(),
            None => {
                let template = &mut document["data"]["spec"]["template"];
                template["$patch"] = "replace".into();
                // Go clients find the current revision by comparing these bytes with their own encoding of the template.
                template["metadata"]["creationTimestamp"] = Value::Null;
            }
        },
        // `kubectl logs job/NAME` finds the pods by it.
        Object::Job(job) => {
            document["spec"]["selector"] = json!(job.selector());
            for (key, value) in added_labels(job) {
                document["spec"]["template"]["metadata"]["labels"][key] = value.into();
            }
        }
        Object::StatefulSet(set) => {
            for index in 0..set.spec.volume_claim_templates.len() {
                let claim = &mut document["spec"]["volumeClaimTemplates"][index];
                (claim["apiVersion"], claim["kind"]) = ("v1".into(), "PersistentVolumeClaim".into());
                claim["status"] = json!({ "phase": "Pending" });
            }
        }
        // Clients compare an event with the one that they have patched.
        Object::Event(_) => {
            if let Some(metadata) = document["metadata"].as_object_mut() {
                metadata.remove("generation");
            }
        }
        _ => {}
    }
    document
}

/// True if [`document`] differs from [`Complete`].
pub(crate) fn has_derived_fields(kind: Kind) -> bool {
    matches!(
        kind,
        Kind::ControllerRevision | Kind::Event | Kind::Job | Kind::StatefulSet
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
