//! Annotations of a workload with what `skep stack scale` and `run` have to know of the file, and its template does not tell.

use serde_json::{Value as Json, json};

pub use skep_api::marks::{CONTAINER_NAME, NO_ENTRYPOINT};

use super::Service;

pub(super) fn annotate(service: &Service<'_>, workload: &mut Json) {
    let annotations = &mut workload["metadata"]["annotations"];
    let entrypoint = &service.node["entrypoint"];
    annotations[CONTAINER_NAME] = json!(service.node["container_name"].filled());
    if entrypoint.is_set() && matches!(entrypoint.texts()[..], [] | [""]) {
        annotations[NO_ENTRYPOINT] = "true".into();
    }
}
