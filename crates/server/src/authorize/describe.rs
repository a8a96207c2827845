//! Keeps descriptions from showing related objects that the caller may not list.

use skep_access::{Attributes, Caller, allows};
use skep_api::{Kind, Object};
use skep_observe_render::related;
use skep_server_rest::shape;
use skep_state::State;

/// The object's own fields, if the caller may not see its whole description.
pub(crate) fn restricted_description(state: &State, caller: &Caller, object: &Object) -> Option<String> {
    let scope = Attributes::object("get", object.kind(), &object.key()).namespace;
    let kinds = related(object.kind()).iter().chain(&[Kind::Event]);
    let missing = kinds
        .map(|kind| Attributes::collection("list", *kind, &scope))
        .find(|list| !allows(state, &caller.user, list))?;
    let mut object = object.clone();
    object
        .meta_mut()
        .annotations
        .remove("kubectl.kubernetes.io/last-applied-configuration");
    if let Object::Secret(secret) = &mut object {
        let keys = secret.data.keys();
        secret.data = keys.map(|key| (key.clone(), "REDACTED".to_owned())).collect();
    }
    let mut document = object.to_value();
    if let Some(metadata) = document["metadata"].as_object_mut() {
        metadata.remove("managedFields");
    }
    Some(format!(
        "{}\nEvents and related objects are left out: User {:?} cannot {missing}\n",
        shape::to_yaml(&document),
        caller.user.name
    ))
}
