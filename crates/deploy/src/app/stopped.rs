//! Applications that are not pulled: suspended ones, and dropped ones until their removal.

use skep_api::{Application, ObjectKey, Resource};

/// True if it is suspended or dropped. Its condition `Synced` still says so for a moment after its return.
pub(crate) fn is_stopped(app: &Application) -> bool {
    app.is_dropped() || app.spec.source.as_ref().is_some_and(|source| source.suspend)
}

/// An application that depends on a descendant which `parent` has dropped, and that descendant.
pub(super) fn needed_child(parent: &Application, all: &[Application]) -> Option<(ObjectKey, ObjectKey)> {
    let mark = parent.key().to_string();
    let dropped = all
        .iter()
        .filter(|app| app.metadata.annotations.get(Application::DROPPED_BY) == Some(&mark));
    let dropped = Vec::from_iter(dropped.map(Resource::key));
    all.iter()
        .filter(|app| !app.is_dropped())
        .find_map(|app| Some((app.key(), app.dependencies().find(|key| dropped.contains(key))?)))
}
