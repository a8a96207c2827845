//! Annotations of a workload with what `skep stack scale` and `run` have to know of the file, and its template does not tell.

use serde_json::{Value as Json, json};

use super::Service;

/// Workload annotation: the service's `container_name`, which rules out a second replica.
pub const CONTAINER_NAME: &str = "skep.io/container-name";

/// Workload annotation: the service's `entrypoint` is empty, so the container's `command` is the service's.
pub const NO_ENTRYPOINT: &str = "skep.io/no-entrypoint";

pub(super) fn annotate(service: &Service<'_>, workload: &mut Json) {
    let annotations = &mut workload["metadata"]["annotations"];
    let entrypoint = &service.node["entrypoint"];
    annotations[CONTAINER_NAME] = json!(service.node["container_name"].filled());
    if entrypoint.is_set() && matches!(entrypoint.texts()[..], [] | [""]) {
        annotations[NO_ENTRYPOINT] = "true".into();
    }
}
