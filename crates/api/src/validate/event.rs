//! Validates events.

use crate::{Event, Kind, errors::Errors, path::Path};

/// An event has to be in the namespace of its object; in `default` or `kube-system` if the object has none.
pub(crate) fn check(event: &Event, path: &Path<'_>, errors: &mut Errors) {
    let path = path.field("involvedObject");
    let involved = &event.involved_object;
    let built_in = Kind::from_name(&involved.kind)
        .filter(|kind| !kind.yields_name() || kind.api_version() == involved.api_version);
    let cluster_scoped = built_in.is_some_and(|kind| !kind.namespaced());
    let namespace = event.metadata.namespace.as_str();
    let fits = if cluster_scoped || involved.namespace.is_empty() {
        matches!(namespace, "default" | "kube-system")
    } else {
        namespace == involved.namespace
    };
    if !fits {
        let message = format!("must be the event's own namespace `{}`", event.metadata.namespace);
        errors.invalid(&path.field("namespace"), message);
    }
}
