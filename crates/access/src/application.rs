//! The objects that the author of an Application may name in it.

use skep_api::{Application, ApplicationObject, Kind, ObjectKey};
use skep_state::State;

use crate::{Attributes, User, allows};

/// Checks only the additions, so that others can go on changing an administrator's application.
pub(crate) fn check(state: &State, user: &User, live: &Application, new: &Application) -> Result<(), String> {
    let may = |request: Attributes| allows(state, user, &request);
    let refusal = refused_object(state, live, new, may)
        .map(|verb| ("spec.objects", verb))
        .or_else(|| Some(("spec.charts", refused_chart(live, new, may)?)))
        .or_else(|| Some(("spec.source.dependsOn", refused_dependency(live, new, may)?)));
    match refusal {
        Some((field, verb)) => Err(format!("{field}: user {:?} cannot {verb}", user.name)),
        None => Ok(()),
    }
}

/// An application's health reveals the state of its objects, and whoever removes it deletes them.
fn refused_object(
    state: &State,
    live: &Application,
    new: &Application,
    may: impl Fn(Attributes) -> bool,
) -> Option<String> {
    let kinds = Vec::from_iter(state.kinds());
    let refusal = |object: &ApplicationObject| {
        let kind = kinds.iter().find(|kind| object.is_of(**kind));
        let is_near = object.namespace == new.metadata.namespace;
        let is_allowed = |verb: &'static str| match kind {
            Some(kind) => may(Attributes::object(verb, *kind, &object.key())),
            // The release brings the definition.
            None => {
                let plural = format!("{}s", object.kind.to_lowercase());
                is_near
                    || may(Attributes::resource(verb, &object.group, &plural).in_namespace(&object.namespace))
            }
        };
        if !is_near && !is_allowed("get") {
            return Some(format!("get {object}"));
        }
        let is_writable = ["patch", "update", "delete"].into_iter().any(is_allowed);
        (!is_writable).then(|| format!("change or delete {object}"))
    };
    let objects = new.spec.objects.iter();
    objects
        .filter(|object| live.spec.position(object.identity()).is_err())
        .find_map(refusal)
}

fn refused_chart(live: &Application, new: &Application, may: impl Fn(Attributes) -> bool) -> Option<String> {
    let charts = new.spec.charts.iter();
    charts
        .filter(|chart| !live.spec.charts.contains(chart))
        .filter_map(|chart| Some(chart.split_once('/')?.0))
        .filter(|namespace| *namespace != new.metadata.namespace)
        .find(|namespace| !may(Attributes::collection("list", Kind::Secret, namespace)))
        .map(|namespace| format!("list Helm's Secrets in {namespace}"))
}

/// The condition `Synced` reveals whether a dependency exists and is ready.
fn refused_dependency(
    live: &Application,
    new: &Application,
    may: impl Fn(Attributes) -> bool,
) -> Option<String> {
    let is_added = |key: &ObjectKey| live.dependencies().all(|known| known != *key);
    new.dependencies()
        .filter(is_added)
        .find(|key| !may(Attributes::object("get", Kind::Application, key)))
        .map(|key| format!("get the application {key}"))
}
