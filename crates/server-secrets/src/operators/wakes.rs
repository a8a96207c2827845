//! The objects of the operators' kinds that a change concerns. A needless sync writes nothing, so names are matched loosely.

use serde_json::Value;
use skep_api::{
    CustomObject, Kind, ObjectKey,
    secret_operators::OperatorKind::{self, ClusterSecretStore, ExternalSecret, SealedSecret, SecretStore},
};
use skep_state::State;

use super::{as_custom, objects, referenced};
use crate::KeyRing;

/// Also those that the real program serves, from whose Secrets skep withdraws.
pub(crate) fn all(state: &State) -> Vec<&CustomObject> {
    [SecretStore, ClusterSecretStore, ExternalSecret, SealedSecret]
        .into_iter()
        .flat_map(|kind| state.objects(kind.kind(), None))
        .filter_map(|object| as_custom(object))
        .collect()
}

/// The objects that depend on an edited one, apart from the writers of a Secret.
pub(crate) fn by_edit<'a>(state: &'a State, kind: Kind, key: &'a ObjectKey) -> Vec<&'a CustomObject> {
    let itself = referenced(state, kind, key).into_iter();
    match (kind, state.served_operator_kind(kind)) {
        (_, Some(ExternalSecret | SealedSecret)) => itself.collect(),
        (_, Some(SecretStore | ClusterSecretStore)) => itself.chain(readers(state, key)).collect(),
        (_, Some(OperatorKind::Password)) => readers(state, key),
        (Kind::Secret, _) if *key == KeyRing::key() => objects(state, SealedSecret, None),
        (Kind::Secret | Kind::ServiceAccount, _) => through_stores(state, key),
        (Kind::ConfigMap, _) => [readers(state, key), through_stores(state, key)].concat(),
        (Kind::Namespace, _) => objects(state, ExternalSecret, Some(&key.name)),
        _ => Vec::new(),
    }
}

/// The stores that name an object, and their ExternalSecrets.
fn through_stores<'a>(state: &'a State, key: &'a ObjectKey) -> Vec<&'a CustomObject> {
    let mut stores = naming(state, SecretStore, Some(&key.namespace), &key.name);
    stores.extend(naming(state, ClusterSecretStore, None, &key.name));
    let mut concerned = stores.clone();
    for store in stores {
        // A namesake of a credential in some namespace must not start the reads of all the others.
        let is_shared = !store.kind.namespaced() && states(store, "namespace", &key.namespace);
        let namespace = (!is_shared).then_some(key.namespace.as_str());
        concerned.extend(naming(state, ExternalSecret, namespace, &store.metadata.name));
    }
    concerned
}

fn readers<'a>(state: &'a State, key: &'a ObjectKey) -> Vec<&'a CustomObject> {
    let namespace = Some(key.namespace.as_str()).filter(|name| !name.is_empty());
    naming(state, ExternalSecret, namespace, &key.name)
}

fn naming<'a>(
    state: &'a State,
    kind: OperatorKind,
    namespace: Option<&'a str>,
    name: &str,
) -> Vec<&'a CustomObject> {
    let mut found = objects(state, kind, namespace);
    found.retain(|object| states(object, "name", name));
    found
}

/// True if the spec has this field with this text, at any depth.
fn states(object: &CustomObject, field: &str, text: &str) -> bool {
    object
        .field("spec")
        .is_some_and(|spec| contains(spec, field, text))
}

fn contains(value: &Value, field: &str, text: &str) -> bool {
    match value {
        Value::Object(fields) => {
            value[field] == text || fields.values().any(|inner| contains(inner, field, text))
        }
        Value::Array(items) => items.iter().any(|inner| contains(inner, field, text)),
        _ => false,
    }
}
