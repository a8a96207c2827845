//! Admission of documents: schema, defaults, validation and the cluster's policies.

use serde_json::Value;
use skep_api::{
    FieldError, Kind, Namespace, Object, ObjectKey, Reason, Struct,
    admit::{self, Decoded, Validation},
    convert,
    default::NAMESPACE_FINALIZER,
    proto, validate,
};
use skep_controllers::admission as rules;
use skep_state::State;

use super::reserved;
use crate::failure::Failure;

/// The label with the namespace's own name, for selectors.
pub(crate) const NAMESPACE_LABEL: &str = "kubernetes.io/metadata.name";

/// The document of a request.
pub(super) fn document(object: Option<Struct>) -> Result<Value, Failure> {
    let missing = || Failure::BadRequest("object: send the object".to_owned());
    object.map(convert::value_from_struct).ok_or_else(missing)
}

/// How unknown fields are treated.
pub(super) fn validation(options: Option<&proto::WriteOptions>) -> Validation {
    match options.map(proto::WriteOptions::validation).unwrap_or_default() {
        proto::Validation::Unspecified | proto::Validation::Strict => Validation::Strict,
        proto::Validation::Warn => Validation::Warn,
        proto::Validation::Ignore => Validation::Ignore,
    }
}

/// Checks a document and applies defaults. Removes the status and other fields that only servers set.
pub(super) fn admit(mut document: Value, validation: Validation) -> Result<Decoded, Failure> {
    let (kind, key) = identity(&document);
    if let Some(fields) = document.as_object_mut() {
        fields.remove("status");
    }
    let mut decoded = admit::decode(document, validation).map_err(|causes| invalid(kind, key, causes))?;
    if let Object::Namespace(namespace) = &mut decoded.object {
        complete(namespace);
    }
    Ok(decoded)
}

/// Applies tiers, limit ranges and priority classes to a new object; returns warnings for its author.
pub(super) fn complete_new(state: &State, object: &mut Object) -> Result<Vec<String>, Failure> {
    let (kind, key) = (object.kind(), object.key());
    if let Object::Pod(pod) = object {
        super::pod::check_new(pod)?;
    }
    rules::object(state, object).map_err(|causes| not_admitted(kind, key, causes))
}

/// Violations of limits and priority classes are `Forbidden`; other errors are `Invalid`.
fn not_admitted(kind: Kind, key: ObjectKey, causes: Vec<FieldError>) -> Failure {
    if !rules::forbids(&causes) {
        return invalid(Some(kind), key, causes);
    }
    let causes: Vec<String> = causes.iter().map(ToString::to_string).collect();
    Failure::Forbidden(kind, key, causes.join("; "))
}

/// True if neither the admission of the object nor its warnings depend on other objects, so that no state is needed.
pub(super) fn stands_alone(object: &Object) -> bool {
    object.pod_template().is_none()
        && !matches!(
            object,
            Object::Pod(_)
                | Object::PersistentVolumeClaim(_)
                | Object::Service(_)
                | Object::WorkloadTier(_)
                | Object::PriorityClass(_)
        )
}

/// Warnings about the future pods of a changed workload.
pub(super) fn outlook(state: &State, object: &Object) -> Result<Vec<String>, Failure> {
    if object.kind() == Kind::Pod {
        return Ok(Vec::new());
    }
    rules::outlook(state, object).map_err(|causes| not_admitted(object.kind(), object.key(), causes))
}

/// Adds the finalizer for the namespace's contents to those of its author.
fn complete(namespace: &mut Namespace) {
    let Namespace { metadata, spec, .. } = namespace;
    metadata
        .labels
        .insert(NAMESPACE_LABEL.to_owned(), metadata.name.clone());
    let held = spec.finalizers.iter().any(|name| name == NAMESPACE_FINALIZER);
    if !held && !metadata.is_deleting() {
        spec.finalizers.push(NAMESPACE_FINALIZER.to_owned());
    }
}

fn invalid(kind: Option<Kind>, key: ObjectKey, causes: Vec<FieldError>) -> Failure {
    match causes.as_slice() {
        [cause] if cause.reason == Reason::TooLong && cause.field.is_empty() => {
            let what = kind.map_or("object", Kind::singular);
            Failure::TooLarge(format!("{what} \"{}\" {}", key.name, cause.message))
        }
        _ => Failure::Invalid { kind, key, causes },
    }
}

/// Kind and key of an invalid document, as far as they are readable.
fn identity(document: &Value) -> (Option<Kind>, ObjectKey) {
    let text = |pointer: &str| {
        document
            .pointer(pointer)
            .and_then(Value::as_str)
            .unwrap_or_default()
    };
    let name = if text("/metadata/name").is_empty() {
        text("/metadata/generateName")
    } else {
        text("/metadata/name")
    };
    (
        Kind::from_name(text("/kind")),
        ObjectKey::new(text("/metadata/namespace"), name),
    )
}

/// Refuses changes of immutable fields.
pub(super) fn check_update(live: &Object, new: &Object) -> Result<(), Failure> {
    reserved::check_update(live, new)?;
    let causes = validate::update(live, new);
    if causes.is_empty() {
        return Ok(());
    }
    Err(Failure::Invalid {
        kind: Some(live.kind()),
        key: live.key(),
        causes,
    })
}
