//! Decoding and validation of documents, and the failures of admission.

use std::sync::Arc;

use serde_json::Value;
use skep_access::Caller;
use skep_api::{
    FieldError, Kind, Namespace, Object, ObjectKey, RBAC_GROUP, Reason,
    admit::{self, Decoded, Validation},
    default::{self, NAMESPACE, NAMESPACE_FINALIZER},
    format::AS_STATED_SINCE,
    marks, validate,
};
use skep_proto::request::Target;
use skep_state::State;

use super::{normalize, reserved};
use crate::failure::Failure;

/// The label with the namespace's own name, for selectors.
pub(crate) const NAMESPACE_LABEL: &str = "kubernetes.io/metadata.name";

/// The object that a document names.
pub(super) fn target_of(state: &State, document: &Value) -> Result<Target, Failure> {
    let kind = admit::kind_of(state.catalog(), document).map_err(|cause| {
        let (kind, key) = identity(state, document);
        invalid(kind, key, vec![cause])
    })?;
    let stated = |field: &str| document["metadata"][field].as_str().unwrap_or_default();
    let namespace = match stated("namespace") {
        _ if !kind.namespaced() => "",
        "" => NAMESPACE,
        namespace => namespace,
    };
    Ok(Target {
        api_version: document["apiVersion"].as_str().unwrap_or_default().to_owned(),
        ..Target::new(kind, ObjectKey::new(namespace, stated("name")))
    })
}

/// The object, if it exists for the caller.
pub(super) fn live<'a>(
    state: &'a State,
    caller: &Caller,
    kind: Kind,
    key: &ObjectKey,
) -> Result<&'a Arc<Object>, Failure> {
    let object = state.object(kind, key).filter(|object| caller.sees(object));
    object.ok_or_else(|| Failure::NotFound(kind, key.clone()))
}

/// Checks a document and applies defaults. The result has no `managedFields`.
pub(super) fn admit(
    state: &State,
    mut document: Value,
    live: Option<&Object>,
    validation: Validation,
) -> Result<Decoded, Failure> {
    let (kind, key) = identity(state, &document);
    if let Some(Value::Object(metadata)) = document.get_mut("metadata") {
        metadata.remove("managedFields");
    }
    let mut decoded = state
        .decode(document, validation)
        .map_err(|causes| invalid(kind, key, causes))?;
    if state.format() < AS_STATED_SINCE {
        default::as_before_format_8(&mut decoded.object, live);
    }
    if let Object::Namespace(namespace) = &mut decoded.object {
        complete(namespace);
    }
    decoded
        .object
        .meta_mut()
        .annotations
        .remove(marks::STORED_VERSION);
    normalize::drop_redundant(&mut decoded.object);
    Ok(decoded)
}

/// Violations of limits and priority classes are `Forbidden`; other errors are `Invalid`.
pub(super) fn not_admitted(kind: Kind, key: ObjectKey, causes: Vec<FieldError>) -> Failure {
    if !skep_admission::forbids(&causes) {
        return invalid(Some(kind), key, causes);
    }
    // Clients search a pod's refusal for Kubernetes' words right after `forbidden: `.
    let describe = |cause: &FieldError| {
        if kind == Kind::Pod && !cause.field.is_empty() {
            format!("{} [{}]", cause.message, cause.field)
        } else {
            cause.to_string()
        }
    };
    let causes: Vec<String> = causes.iter().map(describe).collect();
    Failure::Forbidden(kind, key, causes.join("; "))
}

/// True if neither the admission of the kind's objects nor their warnings depend on other objects.
pub(super) fn is_self_contained(kind: Kind) -> bool {
    !kind.is_custom()
        && !["apps", "batch", RBAC_GROUP].contains(&kind.group())
        && !matches!(
            kind,
            Kind::Pod
                | Kind::PersistentVolumeClaim
                | Kind::ReplicationController
                | Kind::Service
                | Kind::Ingress
                | Kind::Certificate
                | Kind::Issuer
                | Kind::WorkloadTier
                | Kind::PriorityClass
                | Kind::PodSecurityConfiguration
                | Kind::ImagePolicy
                | Kind::CustomResourceDefinition
        )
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

pub(super) fn invalid(kind: Option<Kind>, key: ObjectKey, causes: Vec<FieldError>) -> Failure {
    match causes.as_slice() {
        [cause] if cause.reason == Reason::TooLong && cause.field.is_empty() => {
            let what = kind.map_or("object", Kind::singular);
            Failure::TooLarge(format!("{what} \"{}\" {}", key.name, cause.message))
        }
        _ => Failure::Invalid { kind, key, causes },
    }
}

/// Kind and key of an invalid document, as far as they are readable.
fn identity(state: &State, document: &Value) -> (Option<Kind>, ObjectKey) {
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
        state
            .catalog()
            .kind_of(document)
            .ok()
            .or_else(|| Kind::from_name(text("/kind"))),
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

/// Controllers state the uid in a server-side apply, so that it does not bring back an object that has been deleted.
pub(super) fn check_applied_anew(object: &mut Object) -> Result<(), Failure> {
    object.meta_mut().resource_version.clear();
    match object.meta().uid.as_str() {
        "" => Ok(()),
        uid => Err(Failure::Conflict(
            object.kind(),
            object.key(),
            format!("uid mismatch: no object has the uid {uid}"),
        )),
    }
}

/// Refuses a new object without a name, or with a reserved one.
pub(super) fn check_new(object: &Object) -> Result<(), Failure> {
    reserved::check_create(object)?;
    let meta = object.meta();
    if !meta.name.is_empty() || !meta.generate_name.is_empty() {
        return Ok(());
    }
    let cause = FieldError::new(
        "metadata.name",
        Reason::Required,
        "name or generateName must be set",
    );
    Err(invalid(Some(object.kind()), object.key(), vec![cause]))
}

/// Refuses a new object with a revision. The uid and times of an exported manifest are replaced instead.
pub(super) fn check_unversioned(object: &Object) -> Result<(), Failure> {
    if object.meta().resource_version.is_empty() {
        return Ok(());
    }
    let message = "must not be set on an object that is to be created";
    let cause = FieldError::new("metadata.resourceVersion", Reason::Invalid, message);
    Err(invalid(Some(object.kind()), object.key(), vec![cause]))
}
