//! Searches for related objects: the Gateways of a route, and the objects that refer to a name.

use serde_json::Value;
use skep_api::{CustomObject, ObjectKey};
use skep_state::State;

use crate::{
    GatewayKind::{self, ReferenceGrant},
    Name, mesh,
    spec::{self, RouteHead},
};

/// The routes that may name a Service.
pub(crate) fn routes_to(state: &State, service: &ObjectKey) -> Vec<Name> {
    let is_shared = ReferenceGrant
        .list(state, Some(&service.namespace))
        .next()
        .is_some();
    let namespace = (!is_shared).then_some(service.namespace.as_str());
    let mut found = names(state, GatewayKind::ROUTES, namespace, |route| {
        mentions(route, &service.name)
    });
    // A route on another namespace's Service needs no grant.
    found.extend(names(state, mesh::KINDS, None, |route| {
        namespace.is_some_and(|own| own != route.metadata.namespace)
            && mesh::has_service_parent(route)
            && mentions(route, &service.name)
    }));
    found
}

pub(crate) fn names(
    state: &State,
    kinds: impl IntoIterator<Item = GatewayKind>,
    namespace: Option<&str>,
    is_chosen: impl Fn(&CustomObject) -> bool,
) -> Vec<Name> {
    let mut found = Vec::new();
    for kind in kinds {
        let chosen = kind.list(state, namespace).filter(|object| is_chosen(object));
        found.extend(chosen.map(|object| kind.named(object.metadata.key())));
    }
    found
}

/// True if any field `name` in the spec has this value.
pub(crate) fn mentions(object: &CustomObject, name: &str) -> bool {
    fn search(value: &Value, name: &str) -> bool {
        match value {
            Value::Object(fields) => fields
                .iter()
                .any(|(key, value)| key == "name" && value == name || search(value, name)),
            Value::Array(items) => items.iter().any(|item| search(item, name)),
            _ => false,
        }
    }
    object.fields.get("spec").is_some_and(|spec| search(spec, name))
}

/// The Gateways that a route names.
pub(crate) fn parent_keys(route: &CustomObject) -> impl Iterator<Item = ObjectKey> {
    let parents = spec::of::<RouteHead>(route).unwrap_or_default().parent_refs;
    parents
        .into_iter()
        .filter(|parent| !mesh::is_service(parent))
        .map(|parent| parent.key(&route.metadata.namespace))
}
